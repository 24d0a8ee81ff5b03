#!/bin/sh
# sudo for the only user, by a setuid setpriv. The real one needs PAM and OpenSSL, which are as large as all of /usr.
usage() {
    echo "sudo: $1; usage: sudo [-n] [-E] COMMAND [ARGUMENT...], or sudo -i or -s for a shell" >&2
    exit 1
}

while :; do
    case $1 in
    -n | -E) shift ;;
    -i | -s)
        shift
        [ $# -gt 0 ] || set -- sh
        break
        ;;
    --)
        shift
        break
        ;;
    -*) usage "option $1 is not supported" ;;
    *) break ;;
    esac
done
[ $# -gt 0 ] || usage "no command"
exec /usr/bin/setpriv --reuid 0 --regid 0 --clear-groups -- "$@"
