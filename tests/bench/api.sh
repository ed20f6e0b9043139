# Typical calls of clients, made by load programs that check each response. Each
# row has the server's CPU time per request or event, and its peak of memory.
# shellcheck shell=bash disable=SC2154 # set by those who source it

api_heading() {
    printf '\n%-38s %10s %9s %9s %9s %8s\n' "$1" 'a second' 'us CPU' 'p50 ms' \
        'p99 ms' 'MiB'
}

# Prints nothing if the server wants a user.
raft_index() {
    { ctl "127.0.0.1:$port" endpoint status -w json 2>/dev/null || true; } |
        sed -n 's/.*"raftIndex":\([0-9]*\).*/\1/p'
}

# load_program NAME ARGUMENT...: runs a load program against the server with
# process id $pid, at $url or $port. Afterwards it waits until the server has
# flushed what the program has written, so that the next row does not count that.
load_program() {
    local name=$1 before
    shift
    before=$(raft_index)
    taskset -c 1 "$BUILD/bench/$name" "${url:-127.0.0.1:$port}" "$pid" "$@"
    [[ -n $before && $(raft_index) == "$before" ]] || settle
}

# Waits until the server has flushed, which cofre does within 6 s without writes, and
# until it is idle.
settle() {
    local before=-100 after
    sleep 6
    while after=$(cpu_ticks "$pid") && ((after - before > 1)); do
        before=$after
        sleep 0.5
    done
}

api_server() { # NAME BINARY SUFFIX [FLAG...]: sets pid, port and peer
    port=$(free_port) peer=$(free_port)
    start "$1" "$2" "$work/$1-$3" "$port" "$peer" "$1=http://127.0.0.1:$peer" \
        "${@:4}"
    wait_healthy "127.0.0.1:$port"
}

api_end() {
    end "$pid"
    rm -rf "${work:?}/$1-$2"
}

api() { # name binary
    local port peer
    api_server "$1" "$2" api
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 100000 1024 0 256 ordered
    settle
    load_program calls range $((N / 50)) "$1 range of 1000 keys of 1 KiB"
    load_program calls keys $((N / 10)) "$1 keys-only range of 1000"
    load_program calls count $((N / 20)) "$1 count of 10000 keys"
    load_program calls txn "$N" "$1 txn, half of them writes" 16 32
    load_program keepalive 10000 "$N" "$1 lease keep-alive"
    api_end "$1" api
    # Starts a new server, so that the previous rows have no effect.
    api_server "$1" "$2" fanout
    load_program fanout 1000 $((N / 200)) 1 "$1 watch event, 1000 watchers"
    load_program fanout 1000 $((N / 50)) 16 "$1 the same, 16 puts at a time"
    api_end "$1" fanout
    api_server "$1" "$2" stream
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 500000 256 0 256 ordered
    settle
    load_program stream 500000 256 3 "$1 key of a RangeStream of 500000"
    api_end "$1" stream
}

# CPU time per request of the thread that owns the state, while other threads
# serve the connections and keep it busy. It does not depend on the number of
# cores.
threads() { # name binary
    # shellcheck disable=SC2034 # start() reads it
    local port peer cores=0,1 state N=$((N * 10))
    api_server "$1" "$2" threads --io-threads 2
    state=$pid/task/$pid
    "$BUILD/bench/load" "127.0.0.1:$port" "$KEYS" 1024 0 256 ordered
    bodies put
    checked_puts "$1 put" "$port" 16x250 "$state"
    settle
    bodies get
    drive "$1 get" "$port" /etcdserverpb.KV/Range 16x250 "$state"
    api_heading 'the same for lists'
    BENCH_THREAD=1 load_program calls range $((N / 500)) "$1 range of 1000 keys of 1 KiB"
    api_end "$1" threads
}

# Latency of a put while other clients read 500,000 keys repeatedly. etcd uses
# several threads, so it has its own row without readers, too.
beside() { # name binary [FLAG...]
    # shellcheck disable=SC2034 # start() reads it
    local port peer cores=0,1 kind
    api_server "$1" "$2" beside --unsafe-no-fsync "${@:3}"
    "$BUILD/bench/load" "127.0.0.1:$port" 500000 256 0 256 ordered
    settle
    for kind in 'nothing 0' 'list 1' 'backward 1' 'stream 1' 'txn 1' 'watch 1' \
        'prev 1' 'watch 50' 'prev 50' 'nothing 0'; do
        # shellcheck disable=SC2086 # two words
        "$BUILD/bench/beside" "127.0.0.1:$port" "$pid" $kind 500000 4 \
            "$1 ${*:3} beside $kind"
    done
    api_end "$1" beside
}
