#!/usr/bin/env bats
# A random sequence of the manual's operations on real hosts. After each one the test follows the
# remedies of the findings until none is left, and then kills as many voters as the summary allows.
#   SEED=n STEPS=n tests/e2e.sh tests/e2e/hosts/operations.bats
load ../helper
load ../hosts
load ../kit

NET=10.97.92
HOSTS=6

setup_file() {
    kit_begin "$HOSTS"
    supervise
    "$COFRECTL" cert ca --dir "$DIR"
    "$COFRECTL" cert node node "$NET".{1..6} "$NET".{11..16} --dir "$DIR" >/dev/null
    mkdir "$DIR/nas"
}

teardown_file() {
    kit_end
}

# ---- the operator's state: `live` has the numbers of the hosts, `address` their addresses

# Sets `drawn` to a number below LIMIT. $RANDOM differs between versions of bash.
draw() { # LIMIT
    seed=$(((seed * 1103515245 + 12345) % 2147483648))
    drawn=$((seed / 65536 % $1))
}

# Sets `host` to a host that runs.
draw_host() {
    draw "${#live[@]}"
    host=${live[drawn]}
}

boot() { # NUMBER
    local i list='' settings=()
    for i in "${live[@]}"; do list+=,${address[i]}; done
    [ -z "$has_witness" ] || settings+=(COFRE_WITNESS="$DIR/nas/cofre")
    case $tls in
    on) settings+=(ETCD_PEER_CERT_FILE="$DIR/node.pem" ETCD_PEER_KEY_FILE="$DIR/node.key"
        ETCD_PEER_TRUSTED_CA_FILE="$DIR/ca.pem" ETCD_PEER_CLIENT_CERT_AUTH=true) ;;
    off) settings+=(ETCD_PEER_ALLOW_PLAINTEXT=true) ;;
    esac
    start "$1" ETCD_DATA_DIR="$DIR/$1/data" COFRE_HOSTS="${list#,}" "${settings[@]}"
}

kill_all_of() { # NUMBER
    ip netns pids "$TAG-$1" | xargs -r kill -KILL
    is_deserted "$1"
}

power_off() { # NUMBER
    wait_for 10 kill_all_of "$1"
    rm "$DIR/$1.pid"
}

forget() { # NUMBER
    mapfile -t live < <(printf '%s\n' "${live[@]}" | grep -vx "$1")
    rm -r "${DIR:?}/$1"
}

restart_all() {
    local i
    for i in "${live[@]}"; do host_end "$i"; done
    for i in "${live[@]}"; do boot "$i"; done
}

# ---- operations

is_possible() { # OPERATION
    case $1 in
    add) ((${#live[@]} < HOSTS - 1)) ;;
    remove) ((${#live[@]} > 2)) ;;
    lose) ((tolerated > 0 && ${#live[@]} > 2)) ;;
    replace) ((tolerated > 0)) ;;
    esac
}

do_add() { # [NUMBER to avoid]
    local i
    for ((i = 1; ; i++)); do
        [[ " ${live[*]} ${1:-} " == *" $i "* ]] || break
    done
    live+=("$i")
    boot "$i"
}

do_remove() {
    draw_host
    wait_for 30 leave "$host"
    host_end "$host"
    forget "$host"
}

leave() { # NUMBER
    in_ns "$1" env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
        ETCD_DATA_DIR="$DIR/$1/data" busybox sh "$ROOT/deploy/init/leave.sh"
}

# The host is only switched off; the findings have the rest.
do_lose() {
    draw_host
    power_off "$host"
    forget "$host"
}

do_replace() {
    draw_host
    power_off "$host"
    forget "$host"
    do_add "$host"
}

do_move() {
    draw_host
    host_end "$host"
    in_ns "$host" ip addr del "${address[host]}/24" dev eth0
    address[host]=$NET.$((2 * host + 10 - ${address[host]##*.}))
    in_ns "$host" ip addr add "${address[host]}/24" dev eth0
    boot "$host"
}

do_tls() {
    if [ "$tls" = on ]; then tls=off; else tls=on; fi
    restart_all
}

# The witness is set on one host; the findings name the others.
do_witness() {
    if [ -n "$has_witness" ]; then
        has_witness=
        restart_all
    else
        has_witness=1
        draw_host
        host_end "$host"
        boot "$host"
    fi
}

# Sets `operation`. Each one that is possible comes once before any comes again.
draw_operation() {
    local name choices=()
    for name in add remove lose replace move tls witness; do
        [[ $used == *" $name"* ]] || ! is_possible "$name" || choices+=("$name")
    done
    if [ "${#choices[@]}" = 0 ]; then
        used=
        draw_operation
    else
        draw "${#choices[@]}"
        operation=${choices[drawn]}
        used+=" $operation"
    fi
}

# ---- findings

# Follows the first remedy. Succeeds when the members are the hosts that run, and no finding needs
# an action; `list` is then the last answer.
settle() {
    local i name url remedy scheme=http urls=()
    list=$(in_ns hub curl -sf -m 9 "${address[live[0]]}:2379/v3/findings/list" -d '{}') || return 1
    echo "$list"
    IFS=$'\t' read -r name url remedy < <(jq -r '(.findings[]? |
        select(.name | test("^(member_down|member_unlisted|witness_not_set)$"))) as $f |
        [$f.name, (.members[] | select(.id == $f.member_id).peer_url), $f.remedy] | @tsv' <<<"$list")
    for i in "${live[@]}"; do
        [[ $url != *"/${address[i]}:"* ]] || break
        i=
    done
    if [[ $name == member_* && -z $i && $operation =~ lose|replace ]]; then
        # shellcheck disable=SC2086 # words
        on "${live[0]}" ${remedy##*run: cofrectl }
    elif [[ $name == witness_not_set && -n $has_witness && -n $i ]]; then
        host_end "$i" && boot "$i"
    fi
    [ "$tls" != on ] || scheme=https
    for i in "${live[@]}"; do urls+=("$scheme://${address[i]}:2380"); done
    jq -e --arg urls "${urls[*]}" --arg allowed "^(open_access|disk|member_slow$(
        [ -n "$has_witness" ] || echo '|no_witness'))$" '
        ([.members[].peer_url] | sort) == ($urls | split(" ") | sort) and
        (.summary | startswith("\($urls | split(" ") | length) voter")) and
        all(.findings[]?; .name | test($allowed))' <<<"$list" >/dev/null
}

try_claim() {
    local i victims=() count=${#live[@]}
    tolerated=$(jq '.tolerated_failures // 0' <<<"$list")
    # Without a witness a majority must be left, and with one half of the voters.
    ((tolerated == (count - 1) / 2 || (tolerated == count / 2 && count % 2 == 0)))
    [ -n "$has_witness" ] || is $(((count - 1) / 2)) "$tolerated"
    draw "$count"
    for ((i = 0; i < tolerated; i++)); do victims+=("${live[(drawn + i) % count]}"); done
    for i in "${victims[@]}"; do power_off "$i"; done
    wait_for 30 on "${live[(drawn + tolerated) % count]}" --command-timeout=2s put "step/$step" 1
    for i in "${victims[@]}"; do boot "$i"; done
}

@test "after each operation the cluster survives what it claims, or a finding has the remedy" {
    local operation=start used=''
    local seed=${SEED:-1} steps=${STEPS:-7} step i drawn host list tolerated
    local live=(1 2 3) address=() has_witness='' tls=never
    for ((i = 1; i <= HOSTS; i++)); do address[i]=$NET.$i; done
    for i in "${live[@]}"; do boot "$i"; done
    for ((step = 0; ; step++)); do
        wait_for 60 settle
        echo "step $step, $operation: $(jq -r .summary <<<"$list")"
        try_claim
        operation=restart
        wait_for 60 settle
        ((step < steps)) || break
        draw_operation
        echo "next: $operation of ${live[*]}"
        "do_$operation"
    done
    has_lines $((steps + 1)) ^step/ on "${live[0]}" get step/ --prefix --keys-only
    # The hosts listen on their own addresses, and have no users.
    jq -e 'any(.findings[]; .name == "open_access")' <<<"$list" >/dev/null
}
