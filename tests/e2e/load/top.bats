#!/usr/bin/env bats
# cofrectl top: the clients and keys that cause the load of the members.
load ../helper
load ../proxy
load ../users

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    show_logs
    cluster_stop
}

# ask FROM COUNT RPC JSON: sends COUNT requests from this address to member 1.
ask() {
    curl -sf --interface "$1" -d "$4" "$(node_url 1)/v3/kv/$3?[1-$2]" >/dev/null
}

b64() {
    printf %s "$1" | base64 -w 0
}

# Prints the number of requests for a row of a table in the newest summary.
requests() { # TABLE NAME
    jq --arg table "$1" --arg name "$2" '(.[$table][] | select(.name == $name) |
        .requests) * .seconds | round' top.json
}

# Loads member 1 and checks the summary. If a period ends during the load, some
# requests are missing, and the test is repeated with other names.
names_all() {
    local pods
    try=$((try + 1))
    pods=/registry/pods/ns-$try/
    ask "127.0.1.$try" 150 put "{\"key\":\"$(b64 "${pods}hot")\",\"value\":\"$(b64 x)\"}"
    ask "127.0.2.$try" 50 range "{\"key\":\"$(b64 "/registry/nodes/$try/n1")\"}"
    ask "127.0.3.$try" 5 range "{\"key\":\"$(b64 /big/)\",\"range_end\":\"$(b64 /big0)\"}"
    ctl top -w json >top.json
    [ "$(requests clients "127.0.1.$try")" = 150 ] &&
        [ "$(requests clients "127.0.2.$try")" = 50 ] &&
        [ "$(requests clients "127.0.3.$try")" = 5 ] &&
        [ "$(requests prefixes "$pods")" = 150 ] &&
        [ "$(requests prefixes "/registry/nodes/$try/")" = 50 ] &&
        [ "$(requests keys "${pods}hot")" = 150 ]
}

@test "top names clients, prefixes, keys and the largest answers, with and without I/O threads" {
    local threads try=0 lister
    for threads in 1 2; do
        cluster_init 1
        ETCD_IO_THREADS=$threads cluster_start
        head -c 300000 /dev/zero | tr '\0' v | ctl put /big/a
        wait_for 60 names_all
        lister=127.0.3.$try
        has "$(curl -s "$(node_url 1)/metrics")" 'cofre_prefix_work{prefix="/big/"} '
        is "KV/Range /big/ /big0 5 true" "$(jq -r --arg lister "$lister" '.answers[] |
            select(.client == $lister) |
            "\(.kind) \(.key) \(.range_end) \(.count) \(.bytes > 300000)"' top.json)"
        is true "$(jq --arg lister "$lister" '[.clients[] | select(.name == $lister) |
            .bytes_out > 100000 and .work_s > 0] == [true]' top.json)"
        cluster_stop
    done
}

behind() {
    [ "$(ctl top -w json | jq '[.watchers[].behind] | max')" -gt 0 ]
}

@test "top shows slow watches and the owners of leases" {
    cluster_init 1
    cluster_start
    ctl lease grant 100
    ctl lease grant 100
    background watch "$COFRECTL" --endpoints "$(endpoints)" watch --prefix /w/
    wait_for 20 watches_are 1
    is 2 "$(ctl top -w json | jq '.owners[0].leases')"
    kill -STOP "$(<"$DIR/watch.pid")"
    head -c 200000 /dev/zero | tr '\0' v | base64 -w 0 >value
    printf '{"key":"%s","value":"%s"}' "$(b64 /w/a)" "$(<value)" >body
    ask 127.0.0.1 100 put @body
    wait_for 20 behind
    run ctl top --once
    has "$output" "WATCHES OF"
    kill -CONT "$(<"$DIR/watch.pid")"
}

watches_are() {
    [ "$(ctl top -w json | jq '[.watchers[].watches] | add')" = "$1" ]
}

# bats test_tags=access
@test "with authentication only root sees the load, with the names of users" {
    cluster_init 1 --bcrypt-cost 4
    cluster_start
    add_people
    as_ann put app/a 1
    refused "permission denied" as_ann top
    refused "user name is empty" ctl top
    as_root top -w json >top.json
    is true "$(jq '[.clients[].name] | contains(["ann"])' top.json)"
    # Metrics need no login.
    [[ $(curl -s "$(node_url 1)/metrics") != *'{prefix='* ]]
}

@test "without --note-load top reports why it is empty" {
    cluster_init 1 --note-load=false
    cluster_start
    refused "the server is running with --note-load=false" ctl top
}

@test "top names the members that answered and those that did not, and counts each one once" {
    local url
    cluster_init 1
    url=$(node_url 1)
    cluster_start --advertise-client-urls "$url,${url/127.0.0.1/localhost}"
    proxy_start p # It has no load statistics, as an etcd.
    ctl put a b
    run -0 "$COFRECTL" --endpoints="$(address p),$(endpoints)" top --once
    has "${lines[0]}" "$(endpoints), 1 of 2 members, last"
    has "${lines[0]}" "; $(address p): the server is etcd"
    run -0 ctl top --cluster --once
    has "${lines[0]}" "$url, last"
    is 1 "$(ctl top --cluster -w json | jq '.members | length')"
}

# ---- terminals

# Runs top on a terminal of this size. The pipe `keys` is its keyboard.
terminal() { # COLUMNS ROWS COMMAND
    rm -f keys screen
    mkfifo keys
    TERM=xterm script -qfc "stty cols $1 rows $2; $3; echo left \$?; stty -a" screen \
        <keys >/dev/null 2>&1 3>&- &
    echo $! >"$DIR/script.pid"
    exec 4>keys
}

shows() {
    grep -aq "$1" screen
}

# Prints the width of the widest line on the screen.
widest() {
    sed -n '/\x1b\[H/,/\x1b\[J/p' screen |
        sed 's/\x1b\[H/\n/g; s/\x1b\[[?0-9;]*[A-Za-z]//g; s/\r//g' |
        LC_ALL=C.UTF-8 wc -L
}

@test "keys with control characters do not disturb the terminal, which is restored at the end" {
    local name size end
    cluster_init 1
    cluster_start
    name=$'/long/\x1b[2J\xff日本語'$(printf 'x%.0s' {1..150})
    for end in q '\003'; do
        size=$([ "$end" = q ] && echo 80 || echo 200)
        ctl put "$name" v
        terminal "$size" 24 "NO_COLOR=1 $COFRECTL --endpoints $(endpoints) top"
        wait_for 20 shows '/long/\\x1b\[2J\\x'
        printf '\t' >&4
        wait_for 20 shows 'q: quit'
        # shellcheck disable=SC2059 # it has the escape
        printf "$end" >&4
        wait_for 20 shows 'left 0'
        wait_for 20 shows ' echo '
        exec 4>&-
        [ "$(widest)" -le "$size" ]
        [ "$(widest)" -gt $((size * 3 / 4)) ]
        grep -aq $'\x1b\[?1049l' screen
        run ! grep -aqE $'\x1b\[[0-9;]*m' screen
    done
}

@test "a pipe gets the tables once, without an escape" {
    cluster_init 1
    cluster_start
    ctl put a b
    run ctl top --sort requests --rows 1
    is 0 "$status"
    has "$output" "KIND OF REQUEST"
    [[ $output != *$'\x1b'* ]]
    refused "--sort must be work, requests, events, in or out" ctl top --sort size
}

# ---- slow requests

is_told() {
    grep -h '"msg":"request stats"' "$DIR"/*.log | jq -es '[.[] |
        select(.["response type"] == "/etcdserverpb.KV/Put" and .key == "late" and
            .client == "127.0.0.1" and (.majority | endswith("s")) and .majority != "0s")] |
        length > 0' >/dev/null
}

# Suspends two of three members for a moment.
put_late() {
    local i others=() lead
    lead=$(leader)
    for i in 1 2 3; do
        [ "$i" = "$lead" ] || others+=("$(<"$DIR/$i.pid")")
    done
    kill -STOP "${others[@]}"
    ctl_on "$lead" put late x >/dev/null 3>&- &
    sleep 0.4 # duration of the delay
    kill -CONT "${others[@]}"
    wait $!
    is_told
}

@test "the log and top say what a slow request has waited for" {
    cluster_init 3 --warning-unary-request-duration 200ms
    cluster_start
    wait_for 30 put_late
    run ctl top --cluster --once
    echo "$output"
    has "$output" "SLOW REQUESTS"
    has "$output" "majority 0."
}
