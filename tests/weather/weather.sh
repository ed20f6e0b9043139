#!/usr/bin/env bash
# Injects random failures into clusters while clients use them.
#   weather.sh MINUTES SEED [GROUP]
# The group "cofre" has three members, then two with a witness in a folder and in S3 (only those:
# "pairs"). "mixed" has one and then three cofre members with two of etcd ("etcd"), then a rolling
# upgrade ("upgrade"). By default, both groups run at the same time.
# RELEASED is the commit to upgrade from, or a directory with its programs.
set -euo pipefail

here=$(cd "${0%/*}" && pwd)
RANDOM=$2
[ "${3:-}" != mixed ] || RANDOM=$(($2 + 10000)) # the groups draw different failures
slowness=$2 # selects the next failure of stay_slow
NET=10.97.46
: "${RELEASED:=f7dcb53}"
work=$(mktemp -d)
TAG=weather-${work##*.}
export COFRECTL=$BUILD/cofrectl ETCDCTL_COMMAND_TIMEOUT=3s
# shellcheck source=tests/lib/conditions.bash
. "$here/../lib/conditions.bash"
# shellcheck source=tests/lib/children.bash
. "$here/../lib/children.bash"
# shellcheck source=tests/e2e/hosts.bash
. "$here/../e2e/hosts.bash"
passed=0 failed=0
pids=() kinds=() state=new
witness=    # folder or s3; empty: none
auth=       # the token type, simple or jwt; empty: no authentication
tokens=()   # by the member that has issued them
due=0       # when the current cluster should have ended, in SECONDS
failures=0  # in the current cluster
S3_HOST=101 # the last number of the S3 server's address
TARGET_HOST=102 # and of the webhook's target
PROXY=$NET.100:2379
LINK_DELAYS_MS=(20 200 700) # in each direction

say() {
    printf '%7d s  %s\n' "$SECONDS" "$*"
}

stop_all() {
    local i
    end KILL "${!pids[@]}"
    for i in "${!pids[@]}"; do umount "$work/$i"; done
    pids=()
}
cleanup() {
    ip netns pids "$TAG-hub" 2>/dev/null | xargs -r kill
    stop_all
    hosts_stop
    names_end
    rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 1' INT TERM

# ---- names ----

# Members have host names from /etc/hosts, and their name server never answers.
peer_url() { # NUMBER
    echo "http://m$1.weather:2380"
}

# `ip netns exec` shows the files in this folder in place of those in /etc.
names_begin() { # NUMBER...
    local i
    for i; do echo "$NET.$i m$i.weather"; done >"$work/hosts"
    echo "127.0.0.1 localhost" >>"$work/hosts"
    for i; do
        mkdir -p "/etc/netns/$TAG-$i"
        cp "$work/hosts" "/etc/netns/$TAG-$i/hosts"
        echo "nameserver $NET.99" >"/etc/netns/$TAG-$i/resolv.conf"
    done
}

names_end() {
    rm -rf /etc/netns/"$TAG"-*
    rmdir /etc/netns 2>/dev/null || true
}

# ---- members ----

member_start() { # NUMBER
    local i=$1 list program=$BUILD/weather/cofre
    case ${kinds[i]} in
    etcd) program=$ETCD ;;
    old) program=$RELEASED/cofre ;;
    esac
    local place='' token=simple
    [ "$auth" != jwt ] || token=jwt,sign-method=HS256,priv-key=$work/jwt.key,ttl=1h
    case $witness in
    folder) place=$work/mount.$i/witness ;;
    s3) place=s3://bucket/witness ;;
    esac
    list=$(for j in "${!kinds[@]}"; do printf ',m%d=%s' "$j" "$(peer_url "$j")"; done)
    # Every second node has I/O threads. An etcd warns about variables that it does not know.
    ETCD_WEBHOOK_TARGETS=any ETCD_WITNESS=$place \
        COFRE_CLOCK=$work/clock.$i ETCD_IO_THREADS=$((2 - i % 2)) \
        ip netns exec "$TAG-$i" "$BUILD/faults/slow_disk" "$work/delay.$i" \
        "$program" --name "m$i" \
        --data-dir "$work/$i/data" \
        --listen-client-urls "http://$NET.$i:2379" \
        --advertise-client-urls "http://$NET.$i:2379" \
        --listen-peer-urls "http://$NET.$i:2380" \
        --initial-advertise-peer-urls "$(peer_url "$i")" \
        --initial-cluster "${list#,}" --initial-cluster-state "$state" \
        --initial-cluster-token "$TAG" --snapshot-count 2000 \
        --bcrypt-cost 4 --auth-token "$token" \
        >>"$work/log.$i" 2>&1 </dev/null &
    pids[i]=$!
}

runs() { # NUMBER
    kill -0 "${pids[$1]}" 2>/dev/null
}

# The member answers reads, and a proposal of its own is committed. `alarm list`
# is a proposal that changes nothing.
serves() { # NUMBER
    healthy "$1" && ask "$1" alarm list
}

# Whether a node has ended because its disk was full, which can happen shortly after space was freed.
# The end of its log must contain the reason. More than one line is read, because etcd prints stack
# traces after it.
had_no_room() { # NUMBER
    local lines=3
    [ "${kinds[$1]}" = cofre ] || lines=50
    tail -n "$lines" "$work/log.$1" | grep -qi 'no space'
}

back() { # NUMBER
    if ! runs "$1" && had_no_room "$1"; then
        wait "${pids[$1]}" || true
        member_start "$1"
    fi
    serves "$1"
}

leader() {
    local i id
    for i in "${!pids[@]}"; do
        id=$(ask "$i" endpoint status -w json 2>/dev/null |
            jq -r '.[0].Status | select(.leader == .header.member_id) | .leader')
        [ -z "$id" ] || { echo "$i" && return; }
    done
    echo 1
}

make_leader() { # NUMBER
    ask "$(leader)" move-leader "$(ask "$1" member list | awk -F', ' -v name="m$1" '$3 == name {print $1}')"
}

# ---- authentication ----

# A command that has timed out may have taken effect.
create() { # COFRECTL-ARGUMENT...
    local output
    output=$(ask 1 "$@" 2>&1) || has "$output" 'already exists'
}

auth_enable() {
    local command
    for command in 'user add '{root,app}:pw 'role add '{root,app} \
        'role grant-permission app --prefix readwrite '{w/,lock/} \
        'user grant-role '{'root root','app app'}; do
        # shellcheck disable=SC2086 # several words
        wait_for 30 create $command
    done
    export ETCDCTL_USER=root:pw
    wait_for 30 ask 1 auth enable
}

log_in() { # NUMBER
    local response
    response=$(in_ns hub curl -sS -m 5 -d '{"name":"app","password":"pw"}' "http://$NET.$1:2379/v3/auth/authenticate")
    [[ $response =~ \"token\":\"([^\"]+) ]] && tokens[$1]=${BASH_REMATCH[1]}
}

accepts_tokens() { # NUMBER
    local i requests=()
    for i in "${!tokens[@]}"; do
        requests+=(--next -sSf -m 5 -o /dev/null -w "token of member $i: %{http_code}\n"
            -H "Authorization: ${tokens[i]}" -d '{"key":"dy8="}' "http://$NET.$1:2379/v3/kv/range")
    done
    in_ns hub curl --fail-early "${requests[@]:1}"
}

# The attempts use the same tokens, so a member that is only slow passes.
check_tokens() { # NUMBER...
    local i
    for i; do wait_for 15 accepts_tokens "$i" || wrong "member $i rejects a valid token"; done
}

# The clients would hide a rejected token by logging in again.
check_new_tokens() {
    local i
    [ -n "$auth" ] || return 0
    for i in "${!pids[@]}"; do wait_for 30 log_in "$i" || wrong "member $i issues no token"; done
    check_tokens "${!pids[@]}"
}

# ---- delayed links ----

# The hub passes the packets that it routes through one of these devices.
links_start() {
    local ms
    in_ns hub sh -c 'cd /proc/sys/net/ipv4 && echo 1 >ip_forward && echo 0 | tee conf/*/rp_filter' >/dev/null
    in_ns hub ip rule add iif br0 table 1
    for ms in "${LINK_DELAYS_MS[@]}"; do
        in_ns hub ip tuntap add "far$ms" mode tun
        in_ns hub ip link set "far$ms" up
        ip netns exec "$TAG-hub" "$BUILD/faults/far_link" "far$ms" "$ms" 0 forward &
    done
}

detour() { # add|del NUMBER: the routes through the hub between a member and the others
    local i
    for i in "${!pids[@]}"; do
        [ "$i" != "$2" ] || continue
        in_ns "$i" ip route "$1" "$NET.$2" via "$NET.100"
        in_ns "$2" ip route "$1" "$NET.$i" via "$NET.100"
    done
}

with_delayed_links() { # NUMBER MILLISECONDS COMMAND...
    in_ns hub ip route replace default dev "far$2" table 1
    detour add "$1"
    "${@:3}"
    detour del "$1"
}

# ---- failures; each function repairs the cluster at its end ----

split() { # NUMBER, alone
    local i
    for i in "${!pids[@]}"; do
        [ "$i" = "$1" ] || { cut_way "$i" "$1" && cut_way "$1" "$i"; }
    done
}

deafen() { # NUMBER: drops its incoming packets
    local i
    for i in "${!pids[@]}"; do [ "$i" = "$1" ] || cut_way "$i" "$1"; done
}

lossy() {
    local i j
    for i in "${!pids[@]}"; do
        for j in "${!pids[@]}"; do [ "$i" = "$j" ] || cut_way "$i" "$j" 20; done
    done
}

# Ends members and waits for them. The shell reports killed processes on stderr,
# so this function discards it.
end() { # SIGNAL NUMBER...
    local signal=$1 i
    shift
    for i; do signal_children "$signal" "${pids[i]}"; done
    for i; do wait "${pids[i]}" || true; done
} 2>/dev/null

restart() { # SIGNAL NUMBER...
    end "$@"
    shift
    for i; do
        sleep 0.$((RANDOM % 10))
        member_start "$i"
    done
}

fill_disk() { # NUMBER
    dd if=/dev/zero of="$work/$1/full" bs=1M 2>/dev/null || true
    sleep $((RANDOM % 4 + 2))
    rm "$work/$1/full"
    wait_for 30 back "$1" || true
    ask "$1" alarm disarm >/dev/null || true
}

# Half of the time the member is killed meanwhile, when it has answered for entries that its
# own log has not synced.
slow_disk() { # NUMBER SECONDS
    local delays=(100 500 3000)
    echo "${delays[RANDOM % 3]}" >"$work/delay.$1"
    sleep "$2"
    [ $((RANDOM % 2)) = 0 ] || restart KILL "$1"
    rm "$work/delay.$1"
}

stall() { # NUMBER
    for _ in 1 2 3 4 5; do
        kill -STOP "${pids[$1]}"
        sleep 0.$((RANDOM % 9 + 1))
        kill -CONT "${pids[$1]}"
        sleep 0.2
    done
}

step_clock() { # NUMBER
    local bytes='\x00\x00\x00\x00\x46\x03\x00\x00' # one hour ahead
    [ $((RANDOM % 2)) = 0 ] || bytes='\x00\x00\x00\x00\xba\xfc\xff\xff'
    # shellcheck disable=SC2059
    printf "$bytes" | dd of="$work/clock.$1" conv=notrunc 2>/dev/null
}

replace() { # NUMBER: removes the member and adds a new one at its address
    local id other=$(($1 % ${#pids[@]} + 1))
    id=$(ask "$other" member list | awk -F', ' -v name="m$1" '$3 == name {print $1}')
    [ -n "$id" ] && ask "$other" member remove "$id" >/dev/null 2>&1 || return 0
    end KILL "$1"
    rm -rf "$work/$1/data"
    wait_for 30 added "$1" "$other"
    state=existing
    member_start "$1"
    wait_for 60 promoted "$1" "$other"
}

added() { # NUMBER OTHER
    ask "$2" member add "m$1" --learner --peer-urls "$(peer_url "$1")" \
        >/dev/null 2>&1 || ask "$2" member list | grep -q "$(peer_url "$1")"
}

promoted() { # NUMBER OTHER
    local id
    id=$(ask "$2" member list 2>/dev/null | awk -F', ' -v url="$(peer_url "$1")" '$4 == url {print $1}')
    ask "$2" member promote "$id" >/dev/null 2>&1 ||
        ask "$2" member list 2>/dev/null | grep "^$id" | grep -q 'false$'
}

# ---- slowness that lasts until the cluster has made progress ----

abandon_key() { # NUMBER
    local lease
    lease=$(ask "$1" lease grant 3 | cut -d' ' -f2) && ask "$1" put abandoned 1 --lease "$lease"
}

has_expired() { # NUMBER
    local keys
    keys=$(ask "$1" get abandoned) && is '' "$keys"
}

# Each of the members must serve a linearizable read that no longer finds the key.
check_expiry() { # NUMBER...
    local i
    for i; do
        ETCDCTL_COMMAND_TIMEOUT=10s wait_for 30 has_expired "$i" ||
            wrong "member $i does not see an abandoned lease expire"
    done
}

# Adds 40 MB to the log but nothing to the store, by deleting a long key that does not exist.
fill_log() { # NUMBER
    echo "{\"key\":\"$(printf 'w/%01000000d' 0 | base64 -w0)\"}" >"$work/long"
    wait_for 30 in_ns hub curl -sSf -m 10 -H "Authorization: ${tokens[$1]}" -d "@$work/long" \
        "http://$NET.$1:2379/v3/kv/deleterange?n=[1-40]"
}

stay_slow() { # NUMBER
    local i=$1 other=$(($1 % ${#pids[@]} + 1)) choices=2
    # An etcd leader keeps its role with a hung disk.
    [ "${kinds[i]}" = etcd ] || [ -n "$witness" ] || choices=3
    wait_for 30 abandon_key "$i" || wrong "member $i grants no lease"
    case $((slowness++ % choices)) in
    0)
        say "the disk of member $i is slow until a lease has expired"
        echo 400 >"$work/delay.$i"
        check_expiry "${!pids[@]}"
        ;;
    1)
        say "member $i is far away until a lease has expired"
        with_delayed_links "$i" 200 check_expiry "${!pids[@]}"
        ;;
    2)
        say "the disk of member $i hangs until a lease has expired"
        echo 600000 >"$work/delay.$i"
        # With only etcd followers, a leader stays until it can no longer apply entries.
        if [[ ${kinds[*]} == 'cofre etcd etcd' && $failures == 0 ]]; then
            fill_log $other || wrong "member $other accepts no writes"
            wait_for 30 abandon_key $other || wrong "member $other grants no lease"
        fi
        check_expiry $other
        ;;
    esac
    rm -f "$work/delay.$i"
}

# ---- a rolling upgrade ----

# A restart may forget simple tokens, but only on that member.
upgrade() { # NUMBER
    local i
    say "member $1 is upgraded"
    kinds[$1]=cofre
    restart TERM "$1"
    for i in "${!pids[@]}"; do [[ $i == "$1" && $auth == simple ]] || check_tokens "$i"; done
    recover
}

# ---- failures of a pair with a witness ----

# Each member reaches the folder by a link of its own, which stands for the mount of a share.
storage_connect() { # NUMBER
    ln -sfn "$work/nas" "$work/mount.$1"
    heal "$1"
}

storage_disconnect() { # NUMBER
    rm "$work/mount.$1"
    cut_way "$1" $S3_HOST
}

storage_start() {
    mkdir "$work/nas" "$work/s3"
    storage_connect 1
    storage_connect 2
    in_ns hub ip addr add "$NET.$S3_HOST/24" dev br0
    S3_ADDRESS=$NET.$S3_HOST in_ns hub /usr/bin/python3 "$here/../e2e/s3_mock.py" 9000 \
        "$work/s3" "$RANDOM" faulty=0.1 >"$work/s3/log" 2>&1 &
    export AWS_ENDPOINT_URL=http://$NET.$S3_HOST:9000
    export AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret
}

# Whether the witness could replace either member.
pair_is_complete() {
    local i
    for i in 1 2; do
        has_lines 2 '^cofre_witness_\(available 1\|in_use 0\)$' \
            in_ns hub curl -s --max-time 2 "http://$NET.$i:2379/metrics" || return 1
    done
}

goes_on_alone() { # NUMBER
    wait_for 30 serves "$1" || wrong "member $1 does not continue with the witness"
}

happen_to_pair() { # NUMBER
    local i=$1 other=$((3 - $1))
    wait_for 60 pair_is_complete || wrong "the witness does not become available"
    case $((RANDOM % 4)) in
    0)
        say "member $i is killed, and stays away"
        end KILL "$i"
        goes_on_alone $other
        member_start "$i"
        ;;
    1)
        say "member $i is cut off, also from the witness"
        storage_disconnect "$i"
        split "$i"
        goes_on_alone $other
        heal $other
        storage_connect "$i"
        ;;
    2)
        say "member $i sleeps until the other has taken over"
        kill -STOP "${pids[i]}"
        goes_on_alone $other
        kill -CONT "${pids[i]}"
        ;;
    3)
        say "member $i loses the witness"
        storage_disconnect "$i"
        sleep 1
        wait_for 30 serves "$i" || wrong "member $i depends on the witness"
        storage_connect "$i"
        ;;
    esac
}

# ---- the next failure ----

happen_to_any() { # NUMBER
    local i=$1 length=$((RANDOM % 5 + 1))
    case $((RANDOM % 19)) in
    0)
        say "member $i is cut off"
        split "$i"
        sleep $length
        heal "${!pids[@]}"
        ;;
    1)
        say "member $i hears nobody"
        deafen "$i"
        sleep $length
        heal "${!pids[@]}"
        ;;
    2)
        say "a fifth of everything is lost"
        lossy
        sleep $length
        heal "${!pids[@]}"
        ;;
    3 | 4)
        say "member $i is killed"
        restart KILL "$i"
        ;;
    5)
        say "all members are killed"
        restart KILL "${!pids[@]}"
        ;;
    6)
        say "member $i is stopped in order"
        restart TERM "$i"
        ;;
    7)
        say "member $i sleeps"
        kill -STOP "${pids[i]}"
        sleep $length
        kill -CONT "${pids[i]}"
        ;;
    8)
        say "the disk of member $i is full"
        fill_disk "$i"
        ;;
    9)
        say "the clock of member $i is set"
        step_clock "$i"
        ;;
    10)
        say "member $i defragments"
        ask "$i" defrag >/dev/null 2>&1 || true
        ;;
    11)
        say "member $i is replaced"
        replace "$i"
        ;;
    12)
        say "member $i hands a backup out"
        ask "$i" snapshot save "$work/backup" >/dev/null 2>&1 || true
        ;;
    13 | 14)
        say "the disk of member $i is slow"
        slow_disk "$i" $((length + 2))
        ;;
    15)
        say "member $i stalls again and again"
        stall "$i"
        ;;
    16 | 17)
        local ms=${LINK_DELAYS_MS[RANDOM % ${#LINK_DELAYS_MS[@]}]}
        say "the links of member $i are delayed by $ms ms"
        with_delayed_links "$i" "$ms" sleep $((length + 1))
        ;;
    18)
        [[ ${kinds[*]} == *old* ]] || stay_slow "$i"
        ;;
    esac
}

happen() {
    local i=$((RANDOM % ${#pids[@]} + 1))
    [ $((RANDOM % 2)) = 0 ] || i=$(leader)
    if [ -n "$witness" ] && [ $((RANDOM % 3)) != 0 ]; then
        happen_to_pair "$i"
    else
        happen_to_any "$i"
    fi
    recover
}

# Short runs would rarely draw these failures.
happen_first() {
    [ -z "$witness" ] || wait_for 60 pair_is_complete || wrong "the witness does not become available"
    [[ ${kinds[*]} != *etcd* ]] || wait_for 30 make_leader 1 || wrong "member 1 does not become the leader"
    stay_slow "$(leader)"
    recover
    if [ "$auth" = simple ]; then
        say "all members restart and forget their tokens"
        restart TERM "${!pids[@]}"
        recover
    fi
}

happen_until() { # SECONDS
    while [ $SECONDS -lt "$1" ]; do
        happen
        sleep 0.$((RANDOM % 10))
    done
}

recover() {
    local i
    failures=$((failures + 1))
    for i in "${!pids[@]}"; do
        runs "$i" || had_no_room "$i" || wrong "member $i has ended by itself"
        wait_for 60 back "$i" || wrong "member $i does not come back"
    done
    check_new_tokens
}

wrong() {
    say "$*"
    tail -n 5 "$work"/log.* | cut -c1-600
    echo "weather: $passed passed, $((failed + 1)) failed"
    exit 1
}

# Without writes, the file after a defragmentation repeats the transaction numbers
# of the file before it. The node must still read from the new one.
defragment_in_peace() {
    local i round
    # A login is a write.
    [ -z "$auth" ] || wait_for 30 ask 1 auth disable >/dev/null || return 1
    unset ETCDCTL_USER
    for i in "${!pids[@]}"; do wait_for 30 healthy "$i" || return 1; done
    for i in "${!pids[@]}"; do
        [ "${kinds[i]}" = cofre ] || continue
        for round in {1..15}; do
            ask "$i" defrag >/dev/null 2>&1 || return 1
            [ $((round % 3)) = 0 ] || ask "$i" defrag >/dev/null 2>&1
            [ -n "$(ask "$i" get --prefix w/ --limit 1 --consistency=s)" ] &&
                [ -n "$(ask "$i" get w/00000001 --consistency=s -w json)" ] ||
                return 1
        done
    done
}

# ---- one cluster ----

judge() { # TEXT COMMAND...
    local text=$1
    shift
    if "$@"; then
        passed=$((passed + 1)) && echo "ok     $text"
    else
        failed=$((failed + 1)) && echo "not ok $text"
    fi
}

cluster() { # SECONDS KIND...
    local length=$1 i=0 kind endpoints='' until mixed=''
    shift
    kinds=() pids=() tokens=() state=new failures=0
    unset ETCDCTL_USER
    local name="$*${witness:+, witness in $witness}${auth:+, $auth tokens}"
    rm -f "$work"/log.*
    [[ $* != *etcd* && $* != *old* ]] || mixed=1
    for kind; do i=$((i + 1)) && kinds[i]=$kind; done
    for i in "${!kinds[@]}"; do
        mkdir -p "$work/$i"
        mount -t tmpfs -o size=300m "$TAG" "$work/$i"
        head -c 8 /dev/zero >"$work/clock.$i"
        member_start "$i"
        endpoints+=,$NET.$i:2379
    done
    for i in "${!kinds[@]}"; do wait_for 60 serves "$i"; done
    [ -z "$auth" ] || auth_enable
    check_new_tokens
    ip netns exec "$TAG-hub" "$BUILD/cofre" grpc-proxy start --listen-addr "$PROXY" \
        --advertise-client-url "$PROXY" --endpoints "${endpoints#,}" >"$work/log.proxy" 2>&1 &
    local proxy=$!
    # The start and about 12 seconds of final checks count toward the cluster's time.
    due=$((due + length))
    length=$((due - SECONDS - 12))
    ((length >= 15)) || length=15
    in_ns hub "$BUILD/weather/clients" "${endpoints#,}" "$PROXY" "$length" "$RANDOM" \
        "$NET.$TARGET_HOST" ${mixed:+mixed} >"$work/clients" 2>&1 &
    local clients=$!
    until=$((SECONDS + length - 5))
    if [ "$1" = old ]; then
        for i in "${!kinds[@]}"; do
            upgrade "$i"
            ((i == $#)) || happen_until $((until - (length - 5) * ($# - 1 - i) / ($# - 1) - 3))
        done
    else
        (($# > 3)) || happen_first
        happen_until $until
    fi
    judge "$name: what clients saw during $failures failures fits one history" wait $clients
    cat "$work/clients"
    end_children KILL $proxy
    judge "$name: the members agree" wait_for 30 hashes_agree "${!pids[@]}"
    judge "$name: they defragment in peace" defragment_in_peace
    stop_all
}

# The clusters mostly wait, so two of them can run at the same time.
run_groups() { # MINUTES SEED
    local group status=0
    groups=()
    trap 'end_children TERM "${groups[@]}"; rm -rf "$work"' EXIT
    for group in cofre mixed; do
        "$0" "$1" "$2" $group >"$work/$group" 2>&1 &
        groups+=($!)
    done
    for group in "${groups[@]}"; do wait "$group" || status=1; done
    awk -v status=$status '/^weather: [0-9]+ passed/ { passed += $2; failed += $4; next } { print }
        END { printf "weather: %d passed, %d failed\n", passed, failed ? failed : status }' "$work"/{cofre,mixed}
    return $status
}

if [ "$(id -u)" != 0 ] || ! nft list ruleset >/dev/null 2>&1; then
    echo "left out: it needs root and nftables"
    exit 0
fi
if [ -z "${3:-}" ]; then
    run_groups "$1" "$2"
    exit
fi
ETCD=$("$here/../lib/peers.sh" etcd)
hub_start
for i in 1 2 3 4 5; do host_start "$i"; done
names_begin 1 2 3 4 5
storage_start
in_ns hub ip addr add "$NET.$TARGET_HOST/24" dev br0
links_start
echo "$TAG" >"$work/jwt.key"
# Seconds of each minute.
case $3 in
cofre) plain=26 pairs=16 ;;
mixed) etcd=42 upgrade=16 ;;
pairs) pairs=30 ;;
etcd | upgrade) declare "$3=60" ;;
*) echo "weather: unknown group $3" >&2 && exit 2 ;;
esac
# The earlier release is built while the first cluster runs.
[[ -z ${upgrade:-} || -d $RELEASED ]] || "$here/../lib/released.sh" "$RELEASED" >/dev/null &
[ -z "${plain:-}" ] || auth=simple cluster $(($1 * plain)) cofre cofre cofre
if [ -n "${pairs:-}" ]; then
    witness=folder cluster $(($1 * pairs)) cofre cofre
    witness=s3 auth=jwt cluster $(($1 * pairs)) cofre cofre
fi
if [ -n "${etcd:-}" ]; then
    if [ -n "$ETCD" ]; then
        slowness=$(($2 + 1)) # with seed 1, the leader's disk hangs
        auth=simple cluster $(($1 * etcd * 2 / 5)) cofre etcd etcd
        auth=simple cluster $(($1 * etcd * 3 / 5)) cofre cofre etcd cofre etcd
    else
        echo "left out: the clusters with etcd, which is not available"
    fi
fi
if [ -n "${upgrade:-}" ]; then
    [ -d "$RELEASED" ] || RELEASED=$("$here/../lib/released.sh" "$RELEASED")
    types=(jwt simple)
    if [ -n "$RELEASED" ]; then
        auth=${types[$2 % 2]} cluster $(($1 * upgrade)) old old old
    else
        echo "left out: the upgrade, because the earlier release could not be built"
    fi
fi
echo "weather: $passed passed, $failed failed"
[ $failed = 0 ]
