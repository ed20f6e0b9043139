#!/usr/bin/env bats
# The list of findings with real members. tests/unit/findings has each rule.
load ../helper
load ../witness

teardown() {
    show_logs
    cluster_stop
}

list() { # MEMBER
    curl -sf "$(node_url "$1")/v3/findings/list" -d '{}'
}

finds() { # MEMBER NAME [TEXT]
    has "$(list "$1" | jq -c --arg name "$2" '.findings[]? | select(.name == $name)')" "${3:-$2}"
}

lacks() { # MEMBER NAME
    list "$1" | jq -e --arg name "$2" '.summary and all(.findings[]?; .name != $name)'
}

claims() { # MEMBER SUMMARY
    is "$2" "$(list "$1" | jq -r .summary)"
}

# Runs the command at the end of the remedy.
resolve() { # MEMBER NAME
    local command
    command=$(list "$1" |
        jq -er --arg name "$2" '.findings[] | select(.name == $name).remedy | sub(".*run: "; "")') &&
        (cd "$DIR" && PATH=${COFRECTL%/*}:$PATH ETCDCTL_ENDPOINTS=$(node_url "$1") sh -c "$command")
}

# bats test_tags=first
@test "every tool shows a member that is down, and the command removes it" {
    cluster_init 3
    cluster_start
    wait_for 20 health_has "3 voters, 3 healthy: survives the failure of any one"
    ctl endpoint health --cluster -w json |
        jq -e 'length == 3 and all(.tolerated_failures == 1 and (.findings | type) == "array")' | grep -x true
    local down='.tolerated_failures == 0 and
        any(.findings[]; .name == "member_down" and (.member_id as $id | .remedy | endswith($id)))'
    node_kill 3
    wait_for 20 health_has "warning member_down: m3 has not responded for"
    wait_for 20 health_has "3 voters, 2 healthy: survives no failure"
    wait_for 20 grep -q '"finding":"member_down".*member remove' "$DIR/1.log"
    # The time is that of the cluster, not that of the first request.
    list 2 | jq -e '.members[] | select(.name == "m3") | (.silent_s | tonumber) >= 3'
    has "$(curl -s "$(node_url 2)/readyz?verbose")" "[!]member_down: m3 has not responded"
    curl -s "$(node_url 2)/metrics" | grep -x 'cofre_findings{finding="member_down",severity="warning"} 1'
    # A member that only lacks a peer has no error in its status.
    ctl_on 2 endpoint status -w json | jq -e '.[0].Status.errors == null'
    is true "$(ctl_on 2 endpoint status -w json | jq ".[0].Cofre | $down")"
    is true "$(ctl_on 2 --command-timeout=2s endpoint health --cluster -w json | jq "all($down)")"
    wait_for 20 resolve 1 member_down
    wait_for 20 grep -q 'health finding resolved.*member_down' "$DIR/1.log"
    finds 1 no_witness

    node_kill 2
    wait_for 20 finds 1 no_majority "start m2"
    run -1 ctl_on 1 --command-timeout=2s endpoint health --cluster
    has "$output" "2 voters, 1 healthy: accepts no writes"
    has "$output" "critical no_majority"
    curl -s "$(node_url 1)/metrics" | grep -x 'cofre_tolerated_failures -1'
}

@test "a process that is stopped does not count as healthy" {
    cluster_init 3
    cluster_start
    wait_for 20 claims 1 "3 voters, 3 healthy: survives the failure of any one"
    node_signal 3 STOP
    list 1 | jq -e '(.tolerated_failures // 0) <= 0'
    node_signal 3 CONT
    wait_for 20 claims 1 "3 voters, 3 healthy: survives the failure of any one"
}

@test "a pair that has passed its first health check survives a failure" {
    cluster_init 2 --witness "$BATS_TEST_TMPDIR/share"
    node_start 1
    node_start 2
    WAIT_PAUSE_S=0.01 wait_for 30 ctl endpoint health
    local first
    first=$(leader)
    node_kill "$first"
    wait_for 30 writes "$(other "$first")" a
}

@test "a member without --witness is named, and a restart with it is enough" {
    cluster_init 2
    node_start 1
    node_start 2 --witness "$BATS_TEST_TMPDIR/share"
    wait_for 30 make_leader 1
    wait_for 20 finds 2 witness_not_set "restart m1 with"
    wait_for 20 claims 2 "2 voters, 2 healthy: survives no failure"
    node_stop 1
    node_start 1 --witness "$BATS_TEST_TMPDIR/share"
    wait_for 60 is_not_using_witness
}

@test "a member's wrong storage is reported only while that member runs" {
    cluster_init 2 --witness "$BATS_TEST_TMPDIR/share"
    pair_start
    node_stop 2
    node_start 2 --witness "$BATS_TEST_TMPDIR/other"
    is_reported() { make_leader 1 && finds 1 witness_unavailable "m2 reports"; }
    wait_for 60 is_reported
    node_kill 2
    wait_for 30 lacks 1 witness_unavailable
}

@test "a leader whose share is not mounted leaves the witness alone" {
    local nas=$BATS_TEST_TMPDIR/nas point=$BATS_TEST_TMPDIR/mnt
    mkdir "$nas"
    ln -s "$nas" "$point"
    cluster_init 2
    node_start 1 --witness "$point/cofre"
    node_start 2 --witness "$nas/cofre"
    wait_for 60 is_not_using_witness
    node_stop 1
    rm "$point"
    mkdir "$point"
    node_start 1 --witness "$point/cofre"
    wait_for 30 make_leader 1
    wait_for 30 finds 2 witness_unavailable "another member can read it; check that the shared directory is mounted"
    run ! grep 'switched to witness 0' "$DIR/2.log"
    rm -r "$point"
    ln -s "$nas" "$point"
    wait_for 90 is_not_using_witness
    run ! grep 'switched to witness 0' "$DIR/2.log"
}

@test "settings, certificates, the quota, history and backups; commands resolve them" {
    cluster_init 3 --quota-backend-bytes 4000000
    "$COFRECTL" cert ca --dir "$DIR"
    "$COFRECTL" cert node node 127.0.0.1 --days 9 --dir "$DIR"
    cluster_start
    node_stop 3
    # One backup of revision 1, made in 1970.
    printf '\xc2\x01\x04\x08\x01\x10\x01' >"$DIR/3.data/member/backups"
    node_start 3 --max-txn-ops 256 --peer-cert-file "$DIR/node.pem" --peer-key-file "$DIR/node.key"
    wait_for 20 finds 1 settings_differ "m3 has 256"
    wait_for 20 finds 1 certificate "--peer-cert-file certificate on m3 expires in 8 days"
    lacks 1 open_access
    lacks 1 backup_old

    head -c 100000 /dev/urandom | base64 -w0 >"$DIR/value"
    fills() { ctl_on 1 put large <"$DIR/value"; finds 1 quota "of its 4.0 MB quota"; }
    WAIT_PAUSE_S=0 wait_for 30 fills
    wait_for 20 finds 1 not_compacted
    # A follower may be defragmented before it has compacted.
    frees() { resolve 1 quota; lacks 1 quota; }
    wait_for 20 frees
    lacks 1 not_compacted

    wait_for 20 finds 1 backup_old
    resolve 2 backup_old
    wait_for 20 lacks 1 backup_old
    node_stop 1
    node_kill 2
    node_kill 3
    node_start 1
    wait_for 20 finds 1 no_majority
    lacks 1 backup_old
}

@test "a node names its version and commit" {
    local version commit
    version=$(<"$ROOT/VERSION")
    commit=$("$COFRE" --version | sed -n "s/^cofre Version: $version, commit //p")
    [[ $commit =~ ^([0-9a-f]{7,}|unknown)$ ]]
    cluster_init 1
    cluster_start
    has "$(ctl endpoint status)" ", $version $commit"
    is "$version $commit" "$(ctl endpoint status -w json | jq -r '.[0].Cofre | "\(.version) \(.commit)"')"
    curl -s "$(node_url 1)/metrics" | grep -Fx "cofre_build_info{commit=\"$commit\",version=\"$version\"} 1"
    # Scripts that call it as etcdctl get the columns of etcdctl.
    ln -s "$COFRECTL" "$DIR/etcdctl"
    is 16 "$("$DIR/etcdctl" --endpoints "$(endpoints)" endpoint status | awk -F ', ' '{ print NF }')"
}

@test "the manual has all findings" {
    cluster_init 1
    cluster_start
    is "$(curl -s "$(node_url 1)/metrics" | sed -n 's/^cofre_findings{finding="\(.*\)",severity="\(.*\)".*/\1 \2/p')" \
        "$(sed -n 's/^| `\([a-z_]*\)` | \(critical\|warning\|info\) |.*/\1 \2/p' "$ROOT/docs/reference/findings.md")"
}

@test "the verdict is not that of another cluster at a listed address" {
    local first other peer
    cluster_init 3
    cluster_start
    first=$(ctl member list | sed -n '1s/.*, m\([0-9]\),.*/\1/p')
    other=$((first % 3 + 1)) peer=http://127.0.0.1:$(free_port)
    node_kill "$first"
    background stranger "$COFRE" --data-dir "$DIR/stranger" --listen-peer-urls "$peer" \
        --listen-client-urls "$(node_url "$first")" --advertise-client-urls "$(node_url "$first")"
    wait_for 30 node_healthy "$first"
    verdict() { has "$(ctl_on "$other" endpoint health --cluster 2>&1)" "3 voters, 2 healthy"; }
    wait_for 30 verdict
}
