# Three members: unavailability when the leader ends or transfers its
# leadership, and recovery of a follower that lacks a gigabyte. Also puts during
# a compaction.
# shellcheck shell=bash disable=SC2154 # set by those who source it

# members NAME BINARY [FLAG...]: starts three members, or $count, on all cores. Sets
# ports[], peers[], flags[] and pids_of[]. Their URLs have the scheme $scheme, or http.
# $link_us delays the links to $peer_host, and $sync_ms the disks.
members() {
    local i cluster='' last=$((${count:-3} - 1))
    ports=() peers=() pids_of=() flags=("${@:3}")
    for ((i = 0; i <= last; i++)); do
        ports+=("$(free_port)") peers+=("$(free_port)")
        cluster+="${cluster:+,}$1$i=${scheme:-http}://${peer_host:-127.0.0.1}:${peers[i]}"
    done
    initial=$cluster relay=()
    if [[ -n ${link_us:-} ]]; then
        "$BUILD/bench/delay" "$link_us" "${peers[@]}" &
        relay=($!) pids+=($!)
    fi
    for ((i = 0; i <= last; i++)); do member "$1" "$2" "$i"; done
    for ((i = 0; i <= last; i++)); do wait_healthy "${scheme:-http}://127.0.0.1:${ports[i]}"; done
}

wrapper() { # I COMMAND...: runs member I; a part of the benchmark may replace this function
    [[ -n ${sync_ms:-} ]] || exec "${@:2}"
    echo "$sync_ms" >"$work/delay.$1"
    exec "$BUILD/faults/slow_disk" "$work/delay.$1" "${@:2}"
}

member() { # NAME BINARY I: starts it, or again
    wrapper "$3" "$2" --name "$1$3" --data-dir "$work/$1-$$-$3" --log-level error \
        --listen-client-urls "${scheme:-http}://${client_listen:-127.0.0.1}:${ports[$3]}" \
        --advertise-client-urls "${scheme:-http}://${client_host:-127.0.0.1}:${ports[$3]}" \
        --listen-peer-urls "${scheme:-http}://${peer_listen:-127.0.0.1}:${peers[$3]}" \
        --initial-advertise-peer-urls "${scheme:-http}://${peer_host:-127.0.0.1}:${peers[$3]}" \
        --initial-cluster "$initial" "${flags[@]}" >>"$work/$1$3.log" 2>&1 &
    pids_of[$3]=$!
    pids+=($!)
}

members_end() {
    end "${pids_of[@]}" "${relay[@]}"
    relay=()
}

leader_of() {
    local i status
    for i in "${!ports[@]}"; do
        status=$(ctl "${scheme:-http}://127.0.0.1:${ports[i]}" endpoint status -w json 2>/dev/null) || continue
        if [ "$(sed 's/.*"member_id":\([0-9]\+\).*/\1/' <<<"$status")" = \
            "$(sed 's/.*"leader":\([0-9]*\).*/\1/' <<<"$status")" ]; then
            echo "$i"
            return
        fi
    done
    return 1
}

until_leader() { # sets lead
    until lead=$(leader_of); do sleep 0.1; done
}

all_ports() {
    local list
    list=$(printf ',127.0.0.1:%s' "${ports[@]}")
    echo "${list#,}"
}

percentiles() { # LABEL FILE, of its first column
    sort -n "$2" | awk -v label="$1" '{v[NR] = $1} END {
        printf "%-34s %5d times: p50 %8.1f ms, p99 %8.1f ms, most %8.1f ms\n",
            label, NR, v[int((NR + 1) / 2)], v[int(NR * 0.99 + 0.999)], v[NR]}'
}

# Measures how long no write succeeds after the leader is killed, and after it
# transfers its leadership.
failover() { # name binary
    local i kills=${KILLS:-50} lead next id prober
    members "$1" "$2"
    : >"$work/gaps"
    for ((i = 0; i < kills; i++)); do
        until_leader
        "$BUILD/bench/gap" "$(all_ports)" 4000 >"$work/gap" &
        prober=$!
        sleep 0.5
        end "${pids_of[lead]}"
        wait "$prober"
        cat "$work/gap" >>"$work/gaps"
        member "$1" "$2" "$lead"
        wait_healthy "127.0.0.1:${ports[lead]}"
    done
    percentiles "$1: no write after kill -9" "$work/gaps"
    : >"$work/gaps"
    for ((i = 0; i < kills; i++)); do
        until_leader
        next=$(((lead + 1) % 3))
        id=$(ctl "127.0.0.1:${ports[next]}" endpoint status -w json |
            sed 's/.*"member_id":\([0-9]\+\).*/\1/')
        "$BUILD/bench/gap" "$(all_ports)" 1200 >"$work/gap" &
        prober=$!
        sleep 0.4
        ctl "127.0.0.1:${ports[lead]}" move-leader "$(printf %x "$id")" >/dev/null
        wait "$prober"
        cat "$work/gap" >>"$work/gaps"
    done
    percentiles "$1: no write in a move-leader" "$work/gaps"
    members_end
}

# Whether the witness of a pair could replace either member.
is_complete() {
    local port all
    for port in "${ports[@]}"; do
        all=$(curl -s "http://127.0.0.1:$port/metrics")
        grep -q '^cofre_witness_available 1' <<<"$all" &&
            grep -q '^cofre_witness_in_use 0' <<<"$all" || return 1
    done
}

# pair_kills NAME BINARY WITNESS KILLS: kills the leader and the follower of a pair in
# turn. Writes to $work/gaps how long no write succeeded, and to $work/asked by how many
# lines $work/requests grew until the killed member was started again.
pair_kills() {
    local i lead prober before count=2
    members "$1" "$2" --witness "$3"
    : >"$work/gaps"
    : >"$work/asked"
    touch "$work/requests"
    for ((i = 0; i < $4; i++)); do
        until is_complete; do sleep 0.1; done
        until_leader
        "$BUILD/bench/gap" "$(all_ports)" 6000 >"$work/gap" &
        prober=$!
        sleep 0.5
        lead=$(((lead + i) % 2))
        before=$(wc -l <"$work/requests")
        end "${pids_of[lead]}"
        wait "$prober"
        cat "$work/gap" >>"$work/gaps"
        echo $(($(wc -l <"$work/requests") - before)) >>"$work/asked"
        member "$1" "$2" "$lead"
        wait_healthy "127.0.0.1:${ports[lead]}"
    done
    members_end
}

pair_puts() { # NAME BINARY [FLAG...]
    local lead count=2
    members "$@"
    [ $# = 2 ] || until is_complete; do sleep 0.1; done
    until_leader
    "$BUILD/bench/load" "127.0.0.1:${ports[lead]}" "$KEYS" 256
    bodies put
    checked_puts "$1 x2 put (both)" "${ports[lead]}" 16x32 "${pids_of[@]}"
    members_end
}

# A pair with a witness: the pause after a failure, the requests to the witness, and the
# cost of a put.
pair() { # name binary
    local port
    pair_kills "$1" "$2" "$work/witness" "${KILLS:-50}"
    percentiles "$1: no write, pair with a witness" "$work/gaps"
    port=$(free_port)
    python3 "$top/tests/e2e/s3_mock.py" "$port" "$work" 1 2>"$work/s3.log" &
    pids+=($!)
    AWS_ENDPOINT_URL=http://127.0.0.1:$port AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret \
        pair_kills "$1-s3" "$2" s3://bucket/witness 10
    echo "$1: requests to the witness, leader and follower killed in turn:" \
        "$(xargs <"$work/asked")"
    pair_puts "$1-plain" "$2"
    pair_puts "$1-witness" "$2" --witness "$work/puts-witness"
}

# puts_for PORT COMMAND...: runs the command. Sets `puts` to the puts per second
# in this time, and `took` to its duration in ms.
puts_for() {
    local from till t0 t1
    from=$(revision "127.0.0.1:$1")
    t0=$(date +%s%N)
    "${@:2}"
    till=$(revision "127.0.0.1:$1")
    t1=$(date +%s%N)
    took=$(((t1 - t0) / 1000000))
    puts=$(((till - from) * 1000 / took))
}

# Puts per second before and during a compaction of a million revisions, with
# both on one core.
compaction() { # name binary
    local port revision writer
    api_server "$1" "$2" compaction --quota-backend-bytes 8000000000
    puts_for "$port" rounds 10
    printf '%-34s puts/s before %d, ' "$1: compaction of 1 M revisions" "$puts"
    revision=$(revision "127.0.0.1:$port")
    rounds 1000 2>/dev/null &
    writer=$!
    pids+=("$writer")
    puts_for "$port" ctl "127.0.0.1:$port" --command-timeout 300s \
        compact "$revision" --physical >/dev/null
    printf 'beside it %d for %d ms\n' "$puts" "$took"
    end "$writer"
    api_end "$1" compaction
}

# Overwrites all keys COUNT times.
rounds() { # COUNT
    local i
    for ((i = 0; i < $1; i++)); do
        taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 100000 256 0 512 ||
            return
    done
}

# A follower lacks a gigabyte: measures the time until it answers a linearizable
# read, and the puts per second in this time.
catchup() { # name binary
    local lead away took puts without writer port
    members "$1" "$2"
    until_leader
    away=$(((lead + 1) % 3))
    port=${ports[lead]}
    end "${pids_of[away]}"
    "$BUILD/bench/load" "127.0.0.1:$port" 10000 100000 0 16
    "$BUILD/bench/load" "127.0.0.1:$port" 1000000000 256 1000000 64 2>/dev/null &
    writer=$!
    pids+=("$writer")
    puts_for "$port" sleep 5
    without=$puts
    member "$1" "$2" "$away"
    puts_for "$port" wait_healthy "127.0.0.1:${ports[away]}"
    printf '%-34s %6d ms; puts/s without it %d, meanwhile %d, ' \
        "$1: 1 GB behind, caught up in" "$took" "$without" "$puts"
    puts_for "$port" sleep 5
    printf 'with all three %d\n' "$puts"
    end "$writer"
    until [ "$(hash_of "$lead")" = "$(hash_of "$away")" ]; do sleep 0.2; done
    members_end
}

hash_of() { # I
    ctl "127.0.0.1:${ports[$1]}" endpoint hashkv -w json | sed 's/.*"hash":\([0-9]*\).*/\1/'
}
