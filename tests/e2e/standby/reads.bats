#!/usr/bin/env bats
# What a standby serves, while it is connected and while it is cut off.
load ../helper
load ../branches
load ../standby

teardown() {
    show_logs
    cluster_stop
}

READ_ONLY='this member is a read-only standby'

enable_users() {
    ctl_on 1 user add root:secret
    ctl_on 1 user grant-role root root
    ctl_on 1 role add app
    ctl_on 1 role grant-permission app read app/ --prefix
    ctl_on 1 user add app:pw
    ctl_on 1 user grant-role app app
    ctl_on 1 auth enable
}

# bats test_tags=first,safety
@test "a standby serves reads and watches, and rejects writes with the reason" {
    local lease command
    sites_init 1 1
    sites_start
    background watch "$COFRECTL" --endpoints "$(node_url 2)" watch a --rev 1
    ctl_on 1 put a first
    is first "$(value_on 2 a)"
    is first "$(ctl_on 2 get a --consistency s --print-value-only)"
    is first "$(curl -s "$(node_url 2)/kv/a")"
    has "$(printf '\nget a\n\n\n' | ctl_on 2 txn)" first
    wait_for 10 grep -q first "$DIR/watch.log"
    lease=$(ctl_on 1 lease grant 600 | cut -d' ' -f2)
    has "$(ctl_on 2 lease timetolive "$lease")" 'TTL(600s)'
    ctl_on 2 endpoint health
    curl -sf "$(node_url 2)/readyz"
    for command in 'put a second' 'del a' 'compaction 1' 'lease grant 5' "lease revoke $lease" \
        "lease keep-alive --once $lease" 'lock name true' 'role add app' 'incr count'; do
        # shellcheck disable=SC2086 # words
        run ! ctl_on 2 $command
        has "$output" "$READ_ONLY"
    done
    run ! ctl_on 2 txn <<<$'\nput a second\n\n'
    has "$output" "$READ_ONLY"
    has "$(curl -s -X PUT -d second "$(node_url 2)/kv/a")" "$READ_ONLY"
    has "$(curl -s -d '{"action":"ACTIVATE","alarm":"NOSPACE"}' "$(node_url 2)/v3/maintenance/alarm")" "$READ_ONLY"
    is first "$(value_on 1 a)"
    # A client with the endpoints of both sites finds one that accepts the write.
    "$COFRECTL" --endpoints "$(site_endpoints 2 1)" put a second
}

@test "the voters do not offer a standby to clients that discover their endpoints" {
    sites_init 1 1
    sites_start
    run ctl_on 1 member list
    has "$output" "standby, m2, $(peer_url 2), , true"
    has "$(ctl_on 2 member list)" "$(node_url 2), true"
}

logs_in_and_reads() { # MEMBER
    is 1 "$(ctl_on "$1" --user app:pw get app/a --consistency s --print-value-only)"
}

reads_while_cut_off() { # [FLAG...]
    sites_init 1 1
    sites_start "$@"
    ctl_on 1 put app/a 1
    ctl_on 1 put other 2
    enable_users
    is 1 "$(ctl_on 2 --user app:pw get app/a --print-value-only)"
    node_signal 1 STOP
    wait_for 30 logs_in_and_reads 2
    run ! ctl_on 2 --user app:pw get other --consistency s
    has "$output" 'permission denied'
    run ! ctl_on 2 --user app:wrong get app/a --consistency s
    has "$output" 'authentication failed'
    run ! ctl_on 2 get app/a --consistency s
    run ! ctl_on 2 --user app:pw get app/a --command-timeout 1s
    wait_for 30 has_lines 1 '^etcd_server_has_leader 0' curl -s "$(node_url 2)/metrics"
    run ! ctl_on 2 --user root:secret member add x --learner --peer-urls http://127.0.0.1:1
    has "$output" 'may have outdated users'
    node_kill 2
    standby_start 2 "$@"
    wait_for 30 logs_in_and_reads 2
    node_signal 1 CONT
    ctl_on 1 --user root:secret user passwd app --interactive=false <<<new
    wait_for 30 ctl_on 2 --user app:new get app/a
    run ! ctl_on 2 --user app:pw get app/a --consistency s
}

# bats test_tags=access
@test "a standby that is cut off serves logins and serializable reads, even after a restart" {
    reads_while_cut_off
}

# bats test_tags=access
@test "standbys that are cut off accept each other's logins, unless they know another password" {
    local token i
    sites_init 1 3
    sites_start
    ctl_on 1 put app/a 1
    enable_users
    wait_for 30 logs_in_and_reads 4
    node_stop 4
    ctl_on 1 --user root:secret user passwd app --interactive=false <<<new
    for i in 2 3; do wait_for 30 ctl_on "$i" --user app:new get app/a; done
    node_kill 1
    standby_start 4
    log_in() { curl -sf -m 2 -d "{\"name\":\"app\",\"password\":\"$2\"}" "$(node_url "$1")/v3/auth/authenticate" | jq -er .token; }
    read_on() { curl -s -H "Authorization: $token" -d '{"key":"YXBwL2E=","serializable":true}' "$(node_url "$1")/v3/kv/range"; }
    is_shared() { token=$(log_in 2 new) && has "$(read_on 3)" '"value":"MQ=="'; }
    wait_for 30 is_shared
    logs_in_with_old() { token=$(log_in 4 pw); }
    wait_for 30 logs_in_with_old
    has "$(read_on 4)" '"value":"MQ=="'
    has "$(read_on 3)" 'invalid auth token'
    # A token from beyond the log would be held instead of rejected, so that a client with a short
    # timeout would never log in again.
    [ "${token##*.}" -le "$(ctl_on 3 --user root:secret endpoint status -w json | jq '.[0].Status.raftIndex')" ]
}

@test "a standby that is cut off also issues JWTs" {
    openssl genpkey -algorithm ed25519 -out "$BATS_TEST_TMPDIR/jwt.key"
    reads_while_cut_off --auth-token "jwt,priv-key=$BATS_TEST_TMPDIR/jwt.key,sign-method=EdDSA"
}

# bats test_tags=access
@test "the voters accept a JWT from a standby that is cut off only until the users change" {
    local token
    openssl genpkey -algorithm ed25519 -out "$BATS_TEST_TMPDIR/jwt.key"
    sites_init 1 1 --auth-token "jwt,priv-key=$BATS_TEST_TMPDIR/jwt.key,sign-method=EdDSA"
    sites_start
    enable_users
    wait_for 30 ctl_on 2 --user root:secret user list
    node_signal 1 STOP
    wait_for 30 has_lines 1 '^etcd_server_has_leader 0' curl -s "$(node_url 2)/metrics"
    token=$(curl -s -d '{"name":"root","password":"secret"}' "$(node_url 2)/v3/auth/authenticate" | jq -er .token)
    node_signal 1 CONT
    list_users() { curl -s -H "Authorization: $token" -d '{}' "$(node_url 1)/v3/auth/user/list"; }
    wait_for 30 has_lines 1 '"app"' list_users
    ctl_on 1 --user root:secret user passwd root --interactive=false <<<new
    has "$(list_users)" 'invalid auth token'
}

@test "a token from a connected standby is valid on the voters" {
    local token
    sites_init 1 1
    sites_start
    ctl_on 1 put app/a 1
    enable_users
    accepts_token() {
        token=$(curl -s -d '{"name":"app","password":"pw"}' "$(node_url 2)/v3/auth/authenticate" | jq -r .token)
        is 1 "$(curl -s -H "Authorization: $token" "$(node_url 1)/kv/app/a")"
    }
    wait_for 10 accepts_token
}

# bats test_tags=access
@test "a standby that requires authentication does not enable it for the main site" {
    sites_init 1 1
    main_start
    echo 'users: {root: {password-env: PASSWORD}}' >"$DIR/users.yaml"
    PASSWORD=secret standby_start 2 --auth-file "$DIR/users.yaml"
    wait_for 60 grep -q 'until authentication is enabled at the main site' "$DIR/2.log"
    ctl_on 1 put app/a 1
    run ! ctl_on 2 get app/a --command-timeout 1s
    enable_users
    wait_for 30 logs_in_and_reads 2
}

@test "the backup job runs against a standby" {
    sites_init 1 1
    sites_start
    ctl_on 1 put a 1
    mkdir "$DIR/backups"
    background job "$COFRECTL" --endpoints "$(node_url 2)" backup save "$DIR/backups" --every 1h --follow
    wait_for 30 "$COFRECTL" get a --from "$DIR/backups"
    ctl_on 1 put b later
    wait_for 30 has_lines 1 later "$COFRECTL" get b --from "$DIR/backups"
}

exceeds() { # LIMIT COMMAND...
    awk -v limit="$1" -v value="$("${@:2}")" 'BEGIN { print value; exit !(value ~ /^[0-9]/ && value > limit) }'
}

@test "both sites report the lag in revisions and seconds" {
    local id i
    sites_init 1 1
    sites_start
    id=$(member_id 2)
    ctl_on 1 put a 0
    wait_for 30 has_value 2 a 0
    wait_for 30 reports 1 'standby m2: 0 revisions and 0.'
    has "$(findings_on 2)" '1 voter, 1 healthy: survives no failure'
    node_signal 2 STOP
    for i in {1..7}; do ctl_on 1 put a "$i"; done
    wait_for 30 reports 1 'standby m2: 7 revisions and '
    has "$(findings_on 1)" "this standby's data is not being updated"
    is 7 "$(lag_on 1 revisions "$id")"
    wait_for 30 exceeds 2 lag_on 1 seconds "$id"
    has "$(ctl_on 1 endpoint health --cluster -w json)" '"standbys":[{"name":"m2","lag_revisions":7,'
    node_signal 2 CONT
    wait_for 30 reports 1 'standby m2: 0 revisions and 0.'
    node_kill 1
    wait_for 30 exceeds 4 lag_on 2 seconds "$id"
    wait_for 30 reports 2 standby_cut_off
    node_stop 2
    standby_start 2
    wait_for 30 exceeds 4 lag_on 2 seconds "$id"
    node_stop 2
    site_start 1
    wait_for 30 node_healthy 1
    is +Inf "$(lag_on 1 seconds "$id")"
}
