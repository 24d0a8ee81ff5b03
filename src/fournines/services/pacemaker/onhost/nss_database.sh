#!/bin/sh
# nss_database.sh FOLDER CA_FILE PEM_FILE NICKNAME: builds an NSS database that trusts the CAs and has the key pair.
set -eu
umask 077
rm -rf "$1"
mkdir "$1"
cd "$1"
certutil -N -d . --empty-password
# During a rotation the file has two CAs.
awk '/BEGIN CERTIFICATE/ {n++} {print > "ca" n ".pem"}' "$2"
for ca in ca*.pem; do certutil -A -d . -n "$ca" -t CT,c,c -i "$ca"; done
openssl pkcs12 -export -in "$3" -name "$4" -passout pass: -out pair.p12
pk12util -i pair.p12 -d . -W ''
rm pair.p12
