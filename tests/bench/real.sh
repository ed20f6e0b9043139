# Loads as real programs cause them: etcd's Go client (client/), and keys that are
# spread over a store of a million. The CPU time of writes includes their flush.
# shellcheck shell=bash disable=SC2154 # set by those who source it
MILLION=${MILLION:-1000000}

real_heading() {
    printf '\n%-44s %9s %8s %8s %8s %7s  %s\n' "$1" 'a second' 'us CPU' 'p50 ms' \
        'p99 ms' MiB 'limited by'
}

# client LOAD [FLAG...]: runs the Go client against $url or $port, and sets `result`.
client() {
    result=$(taskset -c 1 "$BUILD/bench/client" -keys "$MILLION" "${@:2}" \
        "${url:-http://127.0.0.1:$port}" "$1")
}

result_of() { # NAME
    sed -E "s/(^|.* )$1=([0-9.]+).*/\\2/" <<<"$result"
}

# real_row LABEL LOAD [FLAG...]: prints a row for the server $pid. A side limits the row
# if it has used 85 % of its core; otherwise both wait, for the disk or for each other.
real_row() {
    local before busy kb
    before=$(cpu_ticks "$pid")
    client "${@:2}"
    busy=$(($(cpu_ticks "$pid") - before))
    kb=$(resident_kb "$pid")
    [[ $2 == get || $1 == baseline* ]] || settle
    awk -v label="$1" -v n="$(result_of count)" -v s="$(result_of seconds)" \
        -v p50="$(result_of p50)" -v p99="$(result_of p99)" -v kb="$kb" \
        -v generator="$(result_of generator)" -v hz="$(getconf CLK_TCK)" \
        -v busy="$busy" -v ticks=$(($(cpu_ticks "$pid") - before)) 'BEGIN {
        limit = busy / hz >= 0.85 * s ? "server" : generator >= 0.85 * s ? "generator" : "waiting"
        printf "%-44s %9.0f %8.2f %8.2f %8.2f %7.1f  %s\n", label, n / s,
            ticks * 1e6 / hz / n, p50, p99, kb / 1024, limit }'
}

real_baseline() {
    local port kind
    for kind in write:put read:get; do
        port=$(free_port)
        (cd "$work" && exec taskset -c 0 "$BUILD/bench/floor" "$port" "${kind%:*}") &
        pid=$!
        pids+=("$pid")
        sleep 0.5
        real_row "baseline ${kind#*:} on random keys" "${kind#*:}" -baseline -count $((2 * N))
        end "$pid"
    done
}

# real_fill NAME BINARY SUFFIX: starts a server with a million keys. Sets pid, port and peer.
real_fill() {
    api_server "$1" "$2" "$3" --quota-backend-bytes $((16 << 30))
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" "$MILLION" 256 0 512 ordered
    settle
}

# Starts the server again, and waits until it answers a linearizable read.
real_restart() { # NAME BINARY SUFFIX
    start "$1" "$2" "$work/$1-$3" "$port" "$peer" "$1=http://127.0.0.1:$peer" \
        --quota-backend-bytes $((16 << 30))
    until curl -sf --max-time 20 -d '{"key":"AA=="}' "http://127.0.0.1:$port/v3/kv/range" >/dev/null; do
        kill -0 "$pid"
        sleep 0.01
    done
}

real() { # name binary
    local port peer result
    real_fill "$1" "$2" real
    real_rows "$1"
    api_end "$1" real
}

real_rows() { # name
    # The first read of each page is a page fault, which a long-running server does not have.
    ctl "127.0.0.1:$port" endpoint hashkv >/dev/null
    real_row "$1 get on random keys" get -count $((2 * N))
    real_row "$1 put on random keys" put -count $((3 * N))
}

# The rows of `real`, and further ones on the same store.
real_more() { # name binary
    local port peer result compactor began
    real_fill "$1" "$2" real
    real_rows "$1"
    real_row "$1 get during as many puts" mixed -count $((2 * N))
    real_row "$1 one put at a time" put -count $((N / 20)) -connections 1 -in-flight 1
    ctl "127.0.0.1:$port" --command-timeout 300s compact --physical \
        "$(revision "127.0.0.1:$port")" >/dev/null &
    compactor=$!
    pids+=("$compactor")
    real_row "$1 16 puts at a time during a compaction" put -count $((N / 2)) -in-flight 1
    wait "$compactor"
    # The kill comes before the flush, so that the start has the most to do.
    client put -count $((N * 3 / 2))
    end "$pid"
    began=$(date +%s%N)
    real_restart "$1" "$2" real
    figure_row "$1 restart after kill -9 under load" $(($(date +%s%N) - began)) 1e9 s
    real_row "$1 put while 100000 leases are renewed" leases -count $((3 * N))
    api_end "$1" real
}

# Puts on 10,000 keys, while these get their first ten versions and ten from the sixtieth on.
versions() { # name binary
    local port peer result round
    api_server "$1" "$2" versions
    real_row "$1 put, up to 10 versions" put -count 100000 -keys 10000
    for ((round = 0; round < 50; round++)); do
        taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 10000 256 0 512 ordered
    done
    settle
    real_row "$1 put, 60 to 70 versions" put -count 100000 -keys 10000
    api_end "$1" versions
}

# The memory of idle connections, each on a new server because later ones would reuse freed
# memory; and all clients connecting at once.
connections() { # name binary
    local port peer result url scheme before count=20000
    ulimit -Sn "$(ulimit -Hn)"
    (($(ulimit -Hn) >= count + 1000)) || count=$(($(ulimit -Hn) - 1000))
    tls_certificates
    for scheme in http https; do
        url=$scheme://127.0.0.1:$(free_port)
        port=$(free_port) peer=$(free_port)
        start "$1" "$2" "$work/$1-connections" "$port" "$peer" "$1=http://127.0.0.1:$peer" \
            --listen-client-urls "http://127.0.0.1:$port,$url" \
            --cert-file "$work/server.pem" --key-file "$work/server.key"
        wait_healthy "127.0.0.1:$port"
        client idle -count 2000 -pid "$pid"
        figure_row "$1 idle connection with a watch, $scheme" "$(result_of kib)" 1 KiB
        [[ $scheme == https ]] || api_end "$1" connections
    done
    before=$(cpu_ticks "$pid")
    client reconnect -count "$count"
    figure_row "$1 TLS connections at once: number" "$count" 1 connections
    figure_row "$1 TLS connections at once: all are open after" "$(result_of seconds)" 1 s
    figure_row "$1 TLS connections at once: CPU for each" \
        $((($(cpu_ticks "$pid") - before) * 1000000)) $((count * $(getconf CLK_TCK))) us
    api_end "$1" connections
}

# Prints a new control group below this process's own, whose memory is limited.
memory_group() { # BYTES
    local own group limit=memory.limit_in_bytes
    own=$(sed -n 's,^[0-9]*:memory:,/sys/fs/cgroup/memory,p' /proc/self/cgroup)
    [[ -n $own ]] || own=$(sed -n 's,^0::,/sys/fs/cgroup,p' /proc/self/cgroup) limit=memory.max
    group=$own/cofre-bench-$$
    mkdir "$group" 2>/dev/null || return 1
    echo "$1" 2>/dev/null >"$group/$limit" || { rmdir "$group" && return 1; }
    echo "$group"
}

# A store of 2 GiB in 200 MiB of memory, which includes the page cache.
small_memory() { # name binary
    local port peer result group MILLION=500000 bytes=4000
    if ! group=$(memory_group $((200 << 20))); then
        echo "$1: a store larger than memory is left out: it needs a control group for memory"
        return
    fi
    groups+=("$group")
    api_server "$1" "$2" memory --quota-backend-bytes $((16 << 30))
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" "$MILLION" "$bytes" 0 64 ordered
    settle
    # A node chooses its number of I/O threads at its start, by the size of the store.
    end "$pid"
    real_restart "$1" "$2" memory
    real_row "$1 get, store of ten times the memory" get -count $((N / 2)) -bytes "$bytes" -in-flight 4
    real_row "$1 put, store of ten times the memory" put -count $((N / 2)) -bytes "$bytes" -in-flight 4
    api_end "$1" memory
}
