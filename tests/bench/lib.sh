# Functions that the parts of the benchmark share.
# shellcheck shell=bash disable=SC2154 # set by those who source it
work=$(mktemp -d)
pids=()
mounts=()
groups=() # control groups

# shellcheck source=tests/lib/children.bash
. "${BASH_SOURCE[0]%/*}/../lib/children.bash"

end() { # PID...
    end_children KILL "$@"
}

cleanup() {
    [ "${#pids[@]}" = 0 ] || end "${pids[@]}"
    [ "${#mounts[@]}" = 0 ] || umount --quiet --lazy "${mounts[@]}" || true
    [ "${#groups[@]}" = 0 ] || rmdir "${groups[@]}" || true
    rm -rf "$work"
}
trap cleanup EXIT

find_etcd() {
    [ "${ETCD:-}" != none ] || return
    if [ -n "${ETCD:-}" ]; then echo "$ETCD"; return; fi
    if command -v etcd >/dev/null; then command -v etcd; return; fi
    if command -v go >/dev/null; then
        "$top/tests/lib/peers.sh" etcd
    fi
}

free_port() { "$BUILD/bench/free_port"; }
cpu_ticks() { # of the processes: user + system
    local total=0 pid
    for pid; do
        # shellcheck disable=SC2046 # words are wanted
        set -- $(sed 's/.*) //' "/proc/$pid/stat")
        total=$((total + ${12} + ${13}))
    done
    echo "$total"
}
resident_kb() { awk '/^RssAnon:/ {print $2}' "/proc/$1/status"; }
ctl() {
    local trust=()
    [[ $1 != https:* ]] || trust=(--cacert "$work/ca.pem")
    "$BUILD/cofrectl" --command-timeout 20s "${trust[@]}" --endpoints "$@"
}
revision() { ctl "$1" get nothing -w json | sed 's/.*"revision":\([0-9]*\).*/\1/'; }
fsyncs() { # host:port; sum of what either server calls it
    { curl -s --max-time 5 "http://$1/metrics" || true; } | awk '
        /^cofre_wal_fsync_total / {ours = $2}
        /^etcd_disk_wal_fsync_duration_seconds_count / {theirs = $2}
        END {print ours == "" ? theirs + 0 : ours + 0}'
}

figure_row() { # LABEL NUMBER DIVISOR UNIT
    awk -v label="$1" -v n="$2" -v by="$3" -v unit="$4" \
        'BEGIN {printf "%-66s %9.2f %s\n", label, n / by, unit}'
}

wait_healthy() {
    for _ in $(seq 300); do
        ctl "$1" get nothing >/dev/null 2>&1 && return
        sleep 0.1
    done
    echo "bench: $1 does not answer; see its log" >&2
    tail -n 5 "$work"/*.log >&2
    exit 1
}

in_group() { # COMMAND...
    [ -z "${group:-}" ] || echo "$BASHPID" >"$group/cgroup.procs"
    exec "$@"
}

# start NAME BINARY DIR CLIENT_PORT PEER_PORT CLUSTER [FLAG...]: starts a server
# on core 0, or on the cores in `cores`, and in the control group `group`, if set.
start() {
    in_group taskset -c "${cores:-0}" "$2" --name "$1" --data-dir "$3" --log-level error \
        --listen-client-urls "http://127.0.0.1:$4" \
        --advertise-client-urls "http://127.0.0.1:$4" \
        --listen-peer-urls "http://127.0.0.1:$5" \
        --initial-advertise-peer-urls "http://127.0.0.1:$5" \
        --initial-cluster "$6" --snapshot-count 10000 "${@:7}" \
        >"$work/$1.log" 2>&1 &
    pids+=($!)
    pid=$!
}
