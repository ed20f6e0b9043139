#!/bin/bash
# Counts the instructions of a put, a get and a watch event with callgrind, in all threads
# of a node with 100,000 keys. A count fails if it is 5 % above the one in recorded.txt.
# RECORD=1 writes that file. KEEP names a folder that gets the files for callgrind_annotate.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
BUILD=${BUILD:-$here/../../build}
# shellcheck source=tests/lib/ports.bash
. "$here/../lib/ports.bash"

leave_out() {
    echo "left out: all, because $1"
    exit
}
command -v valgrind >/dev/null || leave_out "valgrind is not installed"
toolchain="$(uname -m) gcc $(gcc -dumpversion)"
[[ -n ${RECORD:-} || $(head -n 1 "$here/recorded.txt") == "$toolchain" ]] ||
    leave_out "the counts were recorded with $(head -n 1 "$here/recorded.txt")"

work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" || true; } 2>/dev/null; rm -rf "$work"' EXIT
url=http://127.0.0.1:$(free_port) peer=http://127.0.0.1:$(free_port)

ctl() { "$BUILD/cofrectl" --endpoints "$url" --dial-timeout 5m --command-timeout 10m "$@"; }

serve() { # COMMAND...
    "$@" --data-dir "$work/data" --unsafe-no-fsync --io-threads 1 --log-level error \
        --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls "$peer" \
        --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" &
    pid=$!
    until curl -sf --max-time 60 "$url/health" >/dev/null; do
        kill -0 "$pid"
        sleep 0.1
    done
}

# Ends a phase. A compaction of nothing flushes first, and callgrind writes its counts so
# far to the next file when Status is called.
phase=0
end_phase() {
    phase=$((phase + 1))
    ctl compact --physical "$phase" >/dev/null
    ctl endpoint status >/dev/null
}

count() { # NAME NUMBER-OF-ITEMS PROGRAM ARGUMENT...
    "$BUILD/bench/$3" "$url" "$pid" "${@:4}" >/dev/null
    end_phase
    echo "$1 $(($(sed -n 's/^totals: //p' "$work/counts.$phase") / $2))" >>"$work/counted"
}

serve "$BUILD/cofre"
"$BUILD/bench/load" "${url#http://}" 100000 256 0 256 ordered
kill "$pid"
wait "$pid" || true
serve valgrind -q --tool=callgrind --callgrind-out-file="$work/counts" \
    --dump-before=api_status_rpc "$BUILD/instructions/cofre"
end_phase
# One connection, so that the batches do not depend on the scheduler.
count get 20000 calls get 20000 get 1 128
count put 30000 calls put 30000 put 1 128
count event 100000 fanout 200 500 1 event 1
# The first of these puts end the pause in compression that the random values have caused.
"$BUILD/bench/calls" "$url" "$pid" text 20000 text 1 128 >/dev/null
end_phase
count compressible-put 20000 calls text 20000 text 1 128
[[ -z ${KEEP:-} ]] || cp "$work"/counts.* "$KEEP"

[[ -z ${RECORD:-} ]] || echo "$toolchain" | cat - "$work/counted" >"$here/recorded.txt"
awk 'NR == FNR { recorded[$1] = $2; next }
    {
        is_over = !($2 > 0 && $2 <= recorded[$1] * 1.05)
        printf "%s: %d instructions, %d recorded%s\n", $1, $2, recorded[$1], is_over ? ": FAILED" : ""
        failed += is_over
    }
    END {
        printf "instructions: %d passed, %d failed\n", FNR - failed, failed
        exit failed > 0
    }' "$here/recorded.txt" "$work/counted"
