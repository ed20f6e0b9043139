#!/usr/bin/env bats
# The limit of open files: many clients must not prevent a member from writing its log.
load ../helper

setup() {
    cluster_init 3
}

teardown() {
    show_logs
    cluster_stop
}

limits() { # soft and hard limit of member 1
    awk '/^Max open files/ { print $4, $5 }' "/proc/$(<"$DIR/1.pid")/limits"
}

# hold COUNT PORT: opens silent connections, which `release` closes.
hold() {
    (
        for ((i = 0; i < $1; i++)); do
            # shellcheck disable=SC2034 # it stays open
            exec {fd}<>"/dev/tcp/127.0.0.1/$2"
        done
        touch "$DIR/held"
        exec sleep 300
    ) 3>&- &
    echo $! >"$DIR/holder.pid"
    wait_for 20 test -e "$DIR/held"
}

release() {
    kill "$(<"$DIR/holder.pid")"
    rm "$DIR/holder.pid" "$DIR/held"
}

@test "the soft limit is raised to the hard one" {
    (
        ulimit -Sn 200
        ulimit -Hn 1500
        node_start 1
    )
    wait_for 10 test -e "$DIR/1.data/member"
    is "1500 1500" "$(limits)"
    # As in etcd, with so few descriptors none is left for clients.
    (
        ulimit -n 150
        node_start 2
    )
    wait_for 10 node_dead 2
    has "$(<"$DIR/2.log")" "file descriptor limit of etcd process is too low"
}

@test "too many idle clients: the member still writes its log and store and keeps its peers" {
    local i
    (
        ulimit -n 300
        node_start 1
    )
    node_start 2
    node_start 3
    for i in 1 2 3; do wait_for 15 node_healthy "$i"; done
    hold 400 "$(<"$DIR/1.client")"
    # A further client gets an error immediately.
    run curl -s --max-time 5 "$(node_url 1)/health"
    case $status in 52 | 56) ;; *) is "refused" "$status" ;; esac
    has "$(<"$DIR/1.log")" "rejected a connection: too many open files"
    # The log needs more than one segment.
    head -c 1400000 /dev/zero | tr '\0' x >"$DIR/value"
    for i in $(seq 50); do ctl_on 2 put "/k$i" <"$DIR/value" >/dev/null; done
    node_alive 1
    release
    wait_for 10 node_healthy 1
    is 50 "$(ctl_on 1 get /k --prefix --keys-only | grep -c k)"
}

@test "the proxies raise the limit, too, and continue when clients disconnect" {
    local port to mode
    to=127.0.0.1:$(<"$DIR/1.client")
    "$COFRE" --name m1 --data-dir "$DIR/1.data" \
        --listen-client-urls "http://$to" --advertise-client-urls "http://$to" \
        --listen-peer-urls http://127.0.0.1:0 >>"$DIR/1.log" 2>&1 3>&- &
    echo $! >"$DIR/1.pid"
    wait_for 10 node_healthy 1
    for mode in grpc-proxy gateway; do
        port=$(free_port)
        (
            ulimit -Sn 100
            ulimit -Hn 300
            exec "$COFRE" "$mode" start --listen-addr "127.0.0.1:$port" \
                --endpoints "$to" >>"$DIR/$mode.log" 2>&1 3>&-
        ) &
        echo $! >"$DIR/$mode.pid"
        answers() {
            "$COFRECTL" --endpoints "127.0.0.1:$port" --command-timeout 2s \
                put /x 1
        }
        wait_for 10 answers
        hold 400 "$port"
        run answers
        [ "$status" != 0 ]
        release
        wait_for 10 answers
    done
}
