#!/bin/bash
# Makes a sample of the format in which the changes between two backups are kept:
#   tests/formats/backups/make.sh NUMBER [COFRE [COFRECTL]]
# NUMBER.txt lists the hash of each tenth revision, and NUMBER.key decrypts the sample.
# compatibility/formats.bats reads them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
number=$1 cofre=${2:-build/cofre} cofrectl=${3:-build/cofrectl}
work=$(mktemp -d)
url=http://127.0.0.1:23791 peer=http://127.0.0.1:23801
trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$work"' EXIT
"$cofre" --data-dir "$work/data" --listen-client-urls $url \
    --advertise-client-urls $url --listen-peer-urls $peer \
    --initial-advertise-peer-urls $peer --initial-cluster default=$peer \
    --log-level error &
ctl() { "$cofrectl" --endpoints "$url" "$@" >/dev/null; }
key=$here/$number.key
reaches() {
    "$cofrectl" backup fetch "$work/backups" "$work/x" --at "$1" --identity "$key" >/dev/null
}
until ctl put first 1; do sleep 0.1; done
"$cofrectl" --endpoints "$url" backup save "$work/backups" --every 1h --follow \
    --compress --encrypt-to "$("$cofrectl" backup keygen "$key")" >/dev/null &
until [ -e "$work/backups" ] && ls "$work"/backups/*.db.zst.age; do sleep 0.1; done
lease=$("$cofrectl" --endpoints "$url" lease grant 3600 | cut -d' ' -f2)
for i in {1..20}; do
    ctl put "key/$((i % 7))" "value $i"
    ctl put leased "$i" --lease="$lease"
    ctl del "key/$((i % 5))"
    sleep 0.2
done
last=$("$cofrectl" --endpoints "$url" get first -w json |
    sed 's/.*"revision":\([0-9]*\).*/\1/')
until reaches "$last"; do sleep 0.5; done
for ((at = 10; at <= last; at += 10)); do
    reaches "$at"
    echo "$at $("$cofrectl" snapshot hashkv "$work/x" | cut -d, -f1)"
done >"$here/$number.txt"
tar -C "$work" -cJf "$here/$number.tar.xz" backups
