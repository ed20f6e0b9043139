#!/bin/bash
# Makes a sample data directory, which all later versions must open. Run it with
# the binaries of the first commit of a format, and commit the files that it
# writes.
#   BUILD=folder bash tests/formats/make.sh NAME  (NAME: the format's number)
# For etcd-3.x the folder contains a link named cofre to that etcd. etcd 3.4,
# which returns no hash of a compacted revision, needs AT="21 64 0".
# Formats 3 and 4 need FLAGS="--snapshot-count 20", so that the index lags.
# tests/formats/NAME.tar.xz   the data directory of a member that was killed
# tests/formats/NAME.txt      the member's answers at that time
set -euo pipefail

name=${1:?usage: tests/formats/make.sh NAME}
here=$(cd "$(dirname "$0")" && pwd)
BUILD=${BUILD:-$here/../../build}
work=$(mktemp -d)
pid=
cleanup() {
    [ -z "$pid" ] || kill -KILL "$pid" 2>/dev/null || true
    rm -rf "$work"
}
trap cleanup EXIT
# shellcheck source=tests/lib/ports.bash
. "$here/../lib/ports.bash"
# shellcheck source=tests/formats/ask.bash
. "$here/ask.bash"

client=http://127.0.0.1:$(free_port)
peer=http://127.0.0.1:$(free_port)
# shellcheck disable=SC2086 # FLAGS are words
"$BUILD/cofre" --name sample --data-dir "$work/data" ${FLAGS:-} \
    --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
    --initial-cluster "sample=$peer" >"$work/log" 2>&1 &
pid=$!
ctl() {
    "$BUILD/cofrectl" --endpoints "$client" "$@"
}
until ctl endpoint health >/dev/null 2>&1; do sleep 0.1; done

long=$(printf 'long/%0600d' 7)
for i in $(seq 1 60); do ctl put "a/$((i % 20))" "value $i"; done >/dev/null
ctl put "$long" "a key that is longer than LMDB's" >/dev/null
ctl put "${long}b" "its neighbour" >/dev/null
ctl put "Schlüssel/日本" $'two\nlines' >/dev/null
ctl put empty -- "" >/dev/null
ctl compact 20 >/dev/null
ctl del a/3 >/dev/null
lease=$(ctl lease grant 3000000000 | awk '{ print $2 }')
ctl put --lease="$lease" leased "kept alive" >/dev/null
learner=$(ctl member add gone --learner \
    --peer-urls "http://127.0.0.1:$(free_port)" | awk '{ print $2; exit }')
ctl member remove "$learner" >/dev/null
# Enough similar values for a dictionary and for compressed frames of the log.
put_similar() { # FIRST LAST
    for i in $(seq "$1" "$2"); do ctl put similar "$i $(seq -s ' ' 1000 1300) $i"; done >/dev/null
}
put_similar 1 60
# An idle node flushes the previous writes to the store. The following ones are
# only in the log, or with FLAGS also in records that the index lacks.
ctl defrag >/dev/null
sleep 7
ctl put --lease="$lease" a/4 "has a lease now" >/dev/null
ctl put leased "has no lease now" >/dev/null
ctl del a/5 >/dev/null
for i in $(seq 1 30); do ctl put "b/$i" "only in the log $i"; done >/dev/null
ctl del b/5 b/7 >/dev/null
put_similar 61 70
# The copy is made first, because a hash flushes the store.
kill -STOP "$pid"
tar -C "$work" --sparse --hole-detection=raw --owner=0 --group=0 --exclude='*-lock' \
    -cJf "$here/$name.tar.xz" data
kill -CONT "$pid"
ask ctl >"$here/$name.txt"
ls -l "$here/$name".*
