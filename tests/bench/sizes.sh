# The size of the store's file after the same writes, without a defragmentation.
# shellcheck shell=bash disable=SC2154 # set by those who source it

# Sets OBJECTS for kube_objects.c.
unpack_objects() {
    export OBJECTS=$work/objects.pb
    xz -dc "$here/objects/objects.pb.xz" >"$OBJECTS"
}

sizes_start() { # NAME BINARY
    start "$1" "$2" "$work/$1-sizes" "$port" "$peer" "$1=http://127.0.0.1:$peer"
    wait_healthy "127.0.0.1:$port"
}

# etcd grows its file in steps, so the size of its pages is taken, as it reports it.
sizes_end() { # NAME LABEL
    local bytes
    ctl "127.0.0.1:$port" endpoint hashkv >/dev/null # flushes
    if [[ $1 == etcd ]]; then
        bytes=$(ctl "127.0.0.1:$port" endpoint status -w json | jq '.[0].Status.dbSize')
    else
        bytes=$(stat -c %s "$work/$1-sizes/member/store.mdb")
    fi
    figure_row "$1 store file, $2:" "$bytes" $((1 << 20)) MiB
    end "$pid"
    rm -rf "${work:?}/$1-sizes"
}

sizes() { # name binary
    local port peer row count bytes ticks
    port=$(free_port) peer=$(free_port)
    unpack_objects
    sizes_start "$@"
    taskset -c 1 "$BUILD/bench/objects" "127.0.0.1:$port" "$pid" fill 20000
    settle
    taskset -c 1 "$BUILD/bench/objects" "127.0.0.1:$port" "$pid" list "$1 list of 1000 pods"
    ticks=$(cpu_ticks "$pid")
    for _ in {1..10}; do ctl "127.0.0.1:$port" endpoint hashkv >/dev/null; done
    figure_row "$1 CPU for HashKV:" $((($(cpu_ticks "$pid") - ticks) * 100)) "$(getconf CLK_TCK)" ms
    sizes_end "$1" 'Kubernetes objects'
    for row in 100000:20 100000:256 10000:4200; do
        count=${row%:*} bytes=${row#*:}
        sizes_start "$@"
        taskset -c 1 "$BUILD/bench/large" "127.0.0.1:$port" "$pid" puts "$count" "$bytes" "$count" 0 >/dev/null
        sizes_end "$1" "$count random values of $bytes bytes"
    done
}
