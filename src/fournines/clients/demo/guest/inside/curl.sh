#!/bin/sh
# The common options of curl, by BusyBox's wget; libcurl's dependencies are larger than all of /usr.
# It always acts as with --fail, --location and --silent --show-error.
usage() {
    echo "curl: $1; usage: curl [-fLsS] [-X GET|POST] [-d DATA] [-H HEADER] [-o FILE] [-m SECONDS] URL" >&2
    exit 2
}

unset url method data limit
output=-
# wget's arguments are appended to ours, which are shifted out.
left=$#
while [ $left -gt 0 ]; do
    option=$1
    shift
    left=$((left - 1))
    case $option in
    -V | --version)
        echo "curl: a wrapper around BusyBox's wget"
        exit
        ;;
    -X | --request | -d | --data | -H | --header | -o | --output | -m | --max-time)
        [ $left -gt 0 ] || usage "option $option needs a value"
        case $option in
        -X | --request) method=$1 ;;
        -d | --data) data=${data+$data&}$1 ;;
        -H | --header) set -- "$@" --header "$1" ;;
        -o | --output) output=$1 ;;
        *) limit=$1 ;;
        esac
        shift
        left=$((left - 1))
        ;;
    --fail | --location | --silent | --show-error) ;;
    -*[!fLsS]*) usage "option $option is not supported" ;;
    -*) ;;
    *)
        [ -z "$url" ] || usage "more than one URL"
        url=$option
        ;;
    esac
done
[ -n "$url" ] || usage "no URL"
case $method,${data+data} in
, | GET,) ;;
,data | POST,*)
    case $data in
    @*) set -- "$@" --post-file "${data#@}" ;;
    *) set -- "$@" --post-data "$data" ;;
    esac
    ;;
*) usage "method $method${data+ with data} is not supported" ;;
esac
exec ${limit:+timeout "$limit"} wget -q -O "$output" "$@" "$url"
