#!/usr/bin/env bats
# Programs with the client library, in C and in Python, while the servers of their
# cluster restart one after the other, and a proxy under some of their watches.
# `make storm RESTARTS=1000` runs only this file.
load ../helper
load ../proxy

setup() {
    # Short election timeouts, so that more of the time is left for restarts.
    cluster_init 3 --heartbeat-interval=50 --election-timeout=500
    install_there
}

teardown() {
    cluster_stop
    show_logs
}

have_seen() { # REVISION: the watch of each program
    local program
    for program in c python now; do
        [ "$(cat "$DIR/$program.seen" 2>/dev/null || echo 0)" -ge "$1" ] || return 1
    done
}

# Kills the proxy and starts it again at the same address.
proxy_restart() {
    node_kill proxy
    background proxy "$COFRE" grpc-proxy start --endpoints "$(endpoints)" \
        --listen-addr "$(address proxy)" --advertise-client-url ''
}

# Restarts the members in turn, including the leader. Every second one is killed, and
# every tenth time all members are killed at once. The proxy restarts each time.
# Compacts only revisions that all watches have received.
storm() { # RESTARTS
    local i n revision=1
    export WAIT_PAUSE_S=0.05
    for ((n = 0; n < $1; n++)); do
        i=$((n % 3 + 1))
        proxy_restart
        if ((n % 10 == 5)); then
            for i in 1 2 3; do node_signal "$i" KILL; done
            for i in 1 2 3; do
                wait_for 5 node_dead "$i"
                node_start "$i"
            done
        else
            if ((n % 2)); then node_stop "$i"; else node_kill "$i"; fi
            node_start "$i"
        fi
        wait_for 15 node_healthy "$i"
        wait_for 30 have_seen "$revision"
        # During a change of the leader, the compaction may succeed and still return an
        # error.
        ctl compact "$revision" || true
        revision=$(ctl get s/key -w json | jq .header.revision)
        ((n % 100 != 99)) || echo "# $((n + 1)) restarts" >&3
    done
}

programs_survive() { # RESTARTS
    local program restarts=$1
    compile_there storm "$ROOT/tests/library/storm.c"
    compile_there now "$ROOT/tests/library/now.c"
    cluster_start
    export GUARD=$DIR/guard ENDPOINT
    ENDPOINT=$(endpoints)
    : >"$GUARD"
    proxy_start proxy
    SEEN=$DIR/now.seen background now "$DIR/now" "$(address proxy)" "$ENDPOINT"
    SEEN=$DIR/c.seen background c "$DIR/storm" "$ENDPOINT"
    PYTHONPATH=$DIR/usr/lib/python3/dist-packages PYTHONDONTWRITEBYTECODE=1 \
        SEEN=$DIR/python.seen background python /usr/bin/python3 -u \
        "$ROOT/tests/library/storm.py"
    storm "$restarts"
    for program in c python now; do
        node_signal "$program" TERM
    done
    for program in c python now; do
        wait_for 30 node_dead "$program"
        sed "s/^/# $restarts restarts, $program: /" "$DIR/$program.log" >&3
        has "$(cat "$DIR/$program.log")" "fine: "
        # The log has no other line.
        is 1 "$(wc -l <"$DIR/$program.log")"
    done
}

# bats test_tags=first
@test "each member restarts under watches, views, leases and locks" {
    programs_survive 3
}

@test "many restarts, including of all members at once" {
    programs_survive "${RESTARTS:-30}"
}
