#!/usr/bin/env bats
# deploy/init/discover.sh: hosts without containers identify themselves in a list and form one
# cluster. Each host is a network namespace.
# bats file_tags=safety
load ../helper
load ../hosts
load ../kit

NET=10.97.58

setup_file() {
    kit_begin 4
    in_ns 1 ip addr add "$NET.11/24" dev eth0
}

teardown_file() {
    host_end dns
    kit_end
}

@test "one node by HostIP; then the same list on three hosts" {
    start 1 HostIP="$NET.1"
    wait_for 30 on 1 put /first 1
    voters "$NET.1"
    host_end 1
    local i
    for i in 1 2 3; do start "$i" COFRE_HOSTS="$(all 3)"; done
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    value 3 /first 1
    has "$(cat "$DIR/2.log")" "this host is $NET.2; cluster hosts: $NET.1 $NET.2 $NET.3"
    wait_for 10 grep -q "has joined the cluster" "$DIR/2.log"
    run ! grep damaged "$DIR/2.log"
}

@test "a host that has lost its data, and all hosts off at once" {
    host_end 2
    rm -r "$DIR/2"
    # An even list does not stand in the way of a repair.
    start 2 COFRE_HOSTS="$(all 4)"
    wait_for 60 value 2 /first 1
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    local i
    for i in 1 2 3; do host_end "$i"; done
    for i in 2 3; do start "$i" COFRE_HOSTS="$(all 3)"; done
    wait_for 30 on 2 put /second 2
    start 1 COFRE_HOSTS="$(all 3)"
    wait_for 30 value 1 /second 2
}

@test "a host changes its address" {
    host_end 3
    in_ns 3 ip addr del "$NET.3/24" dev eth0
    in_ns 3 ip addr add "$NET.33/24" dev eth0
    start 3 COFRE_HOSTS="$NET.1,$NET.2,$NET.33"
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.33"
    wait_for 10 value 3 /second 2
}

@test "a host is gone for good: the log of a new one at another address has the command" {
    host_end 3
    rm -r "$DIR/3" "$DIR/3.log"
    in_ns 3 ip addr del "$NET.33/24" dev eth0
    in_ns 3 ip addr add "$NET.3/24" dev eth0
    start 3 COFRE_HOSTS="$(all 3)"
    wait_for 30 grep -q "$NET.33:2380 is not responding.*cofrectl member remove" "$DIR/3.log"
    # shellcheck disable=SC2046 # words
    wait_for 30 on 1 $(grep "$NET.33:2380 is not" "$DIR/3.log" | grep -o -m1 'member remove [0-9a-f]*')
    wait_for 60 voters "$NET.1" "$NET.2" "$NET.3"
    wait_for 10 value 3 /second 2
}

refuses() { # TEXT SETTING=VALUE...
    refuses_with_data "$@" ETCD_DATA_DIR="$DIR/untouched"
    [ ! -e "$DIR/untouched" ]
}

refuses_with_data() { # TEXT SETTING=VALUE...
    run -1 in_ns 4 env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" "${@:2}" \
        timeout 60 busybox sh "$ROOT/deploy/init/start.sh"
    is 1 "$(wc -l <<<"$output")"
    has "$output" "$1"
}

@test "a HostIP that has changed is checked, too" {
    start 4 HostIP="$NET.4"
    wait_for 30 on 4 put /x 1
    host_end 4
    cd "$DIR/4"
    [ -e etcd.etcd/member/store.mdb ]
    refuses_with_data "HostIP cannot be 192.0.2: not a valid IP address" HostIP=192.0.2
    refuses_with_data "HostIP cannot be 192.0.2.2:2379" HostIP=192.0.2.2:2379
    start 4 HostIP="$NET.4"
    wait_for 30 value 4 /x 1
    host_end 4
}

@test "invalid settings are refused in one line" {
    local hosts=$NET.1,$NET.2,$NET.4
    refuses "HostIP cannot be 127.0.0.1: other hosts cannot reach a loopback address" HostIP=127.0.0.1
    refuses "HostIP cannot be ::1: other hosts cannot reach a loopback address" "HostIP=[::1]"
    refuses "HostIP cannot be 0.0.0.0: it is a wildcard address" HostIP=0.0.0.0
    refuses "HostIP cannot be 169.254.7.7: it is a link-local address" HostIP=169.254.7.7
    refuses "HostIP cannot be 10.0.0.300: not a valid IP address" HostIP=10.0.0.300
    refuses "without a scheme, path or prefix length" HostIP=http://10.0.0.1
    refuses "HostIP=$NET.3 is not in COFRE_HOSTS" \
        HostIP=$NET.3 COFRE_HOSTS="$hosts"
    refuses "neither the name nor an address of this host" \
        COFRE_HOSTS="$NET.1,$NET.2,$NET.3"
    refuses "COFRE_HOSTS contains $NET.2 more than once" COFRE_HOSTS="$hosts,$NET.2"
    refuses "COFRE_HOSTS contains x more than once" \
        COFRE_HOSTS="x=$NET.1,x=$NET.2,$NET.4"
    refuses "cannot be localhost: other hosts cannot reach a loopback address" \
        COFRE_HOSTS="localhost,$NET.1,$NET.4"
    refuses "99999 is not a valid port" COFRE_HOSTS="$NET.4:99999"
    refuses "not both" COFRE_HOSTS="$hosts" ETCD_INITIAL_CLUSTER=a=http://a:1
    refuses "change its entry to other=$NET.4 on every host" \
        COFRE_HOSTS="$hosts" ETCD_NAME=other
}

@test "messages have the format of the node's log" {
    jq -es 'all(.level and .ts and .caller and .msg)' "$DIR"/[123].log
    refuses 'HostIP cannot be a\"b\\c: not a valid host name' 'HostIP=a"b\c'
    is fatal "$(jq -r .level <<<"$output")"
    refuses "$(printf '\tfatal\tinit/start.sh:0\tcofre-start: HostIP cannot be ::')" \
        HostIP=:: ETCD_LOG_FORMAT=console
    run -1 in_ns 4 env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
        HostIP=:: busybox sh "$ROOT/deploy/init/start.sh" --log-format console
    has "$output" "$(printf '\tfatal\t')"
}

@test "a host with two addresses on the list needs HostIP" {
    run -1 in_ns 1 env PATH="$DIR/bin:$PATH" COFRE_LIBRARY="$ROOT/deploy/init" \
        ETCD_DATA_DIR="$DIR/untouched" COFRE_HOSTS="$NET.1,$NET.11,$NET.2" \
        timeout 60 busybox sh "$ROOT/deploy/init/start.sh"
    has "$output" "more than once ($NET.1 $NET.11): set HostIP or"
}

@test "localhost alone: for the programs of this machine" {
    start 4 COFRE_HOSTS=localhost
    wait_for 30 on 4 put /here 1
    run ! in_ns hub "$COFRECTL" --endpoints="$NET.4:2379" \
        --command-timeout=1s get /here
}

@test "an even number of hosts does not bootstrap" {
    host_end 4
    rm -r "$DIR/4"
    start 4 COFRE_HOSTS="$NET.4,$NET.99"
    wait_for 30 grep -q "contains 2 hosts: use 1 or 3" "$DIR/4.log"
}

@test "another program on a peer port, and two names of one host: the log names the cause" {
    host_end 4
    rm -r "$DIR/4"
    background other ip netns exec "$TAG-hub" python3 -m http.server 2380
    start 4 ETCD_INITIAL_CLUSTER="n4=http://$NET.4:2380,web=http://$NET.100:2380,twin=http://$NET.44:2380" \
        ETCD_NAME=n4 ETCD_INITIAL_ADVERTISE_PEER_URLS="http://$NET.4:2380" \
        ETCD_ADVERTISE_CLIENT_URLS="http://$NET.4:2379" ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
    in_ns 4 ip addr add "$NET.44/24" dev eth0
    wait_for 30 grep -q "web (another program is listening at that address)" "$DIR/4.log"
    wait_for 30 grep -q "twin (its name or address points to this host)" "$DIR/4.log"
    host_end 4
    host_end other
}

# h5 to h7.test are hosts 5 to 7.
dns_start() { # DNSMASQ-ARG...
    local i
    for i in 5 6 7; do
        echo "nameserver $NET.100" >"/etc/netns/$TAG-$i/resolv.conf"
        set -- "$@" --host-record="h$i.test,$NET.$i"
    done
    background dns ip netns exec "$TAG-hub" dnsmasq --keep-in-foreground \
        --conf-file=/dev/null --no-hosts --no-resolv --bind-interfaces \
        --listen-address="$NET.100" --pid-file= --user=root --log-facility=- \
        --local=/test/ "$@"
}

@test "SRV records name the hosts, also when they come late" {
    local i
    for i in 5 6 7; do
        host_start "$i"
        host_names "$i"
    done
    dns_start
    for i in 5 6 7; do start "$i" ETCD_DISCOVERY_SRV=test; done
    wait_for 20 grep -q "waiting for SRV records for _etcd-server._tcp.test" \
        "$DIR/5.log"
    host_end dns
    dns_start --srv-host=_etcd-server._tcp.test,h5.test,2380 \
        --srv-host=_etcd-server._tcp.test,h6.test,2380 \
        --srv-host=_etcd-server._tcp.test,h7.test,2380
    wait_for 60 on 5 put /srv 1
    wait_for 10 value 7 /srv 1
    wait_for 10 has_lines 3 "started, h[567].test, http://h[567].test" \
        on 6 member list
}

@test "IPv6" {
    local i hosts="fd97::1,[FD97::2],fd97::3"
    for i in 5 6 7; do
        host_end "$i"
        rm -r "${DIR:?}/$i"
        in_ns "$i" ip addr add "fd97::$((i - 4))/64" dev eth0 nodad
    done
    for i in 5 6 7; do start "$i" COFRE_HOSTS="$hosts"; done
    wait_for 60 on 5 put /six 6
    wait_for 10 value 7 /six 6
    wait_for 10 has_lines 3 "http://\[fd97::[123]\]:2380" on 6 member list
}
