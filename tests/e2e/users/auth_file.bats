#!/usr/bin/env bats
# --auth-file, auth apply and auth export, and the variables that ask for a root password.
# bats file_tags=access
load ../helper

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    sed -n '/^```yaml/,/^```$/{/^```/!p}' "$ROOT/docs/guides/users.md" >users.yaml
    printf '\xef\xbb\xbfr00t\r\n' >root.password
    export ANN_PASSWORD=ann-canary ETCD_BCRYPT_COST=4
}

teardown() {
    show_logs
    cluster_stop
}

as_root() {
    ctl --user root:r00t "$@"
}

is_closed() {
    has "$(ctl get x 2>&1)" "user name is empty"
}

# Starts member 1 as a container does.
run_container() { # SETTING...
    mkdir -p bin
    ln -sf "$COFRE" "$COFRECTL" bin/
    printf '#!/bin/sh\nexec env %s busybox sh "%s" "$@"\n' "$*" "$ROOT/deploy/init/run.sh" >bin/run
    chmod +x bin/run
    PATH=$PWD/bin:$PATH COFRE_LIBRARY=$ROOT/deploy/init COFRE=$PWD/bin/run node_start 1
}

# bats test_tags=first
@test "a new cluster applies the file before it serves a client" {
    local i
    cluster_init 3 --auth-file users.yaml
    node_start 2
    wait_for 30 curl -s "$(node_url 2)/version"
    background grpc ctl_on 2 --command-timeout 60s put early 1
    background http curl -s -X PUT -d 1 "$(node_url 2)/kv/early"
    node_start 1
    node_start 3
    for i in 1 2 3; do wait_for 30 node_healthy "$i"; done
    is_closed
    wait_for 60 node_dead grpc
    wait_for 60 node_dead http
    as_root get early -w fields | grep '"Count" : 0'
    ctl --user ann:ann-canary put app/color blue
    run ! ctl --user ann:ann-canary put version 2
    is "No changes." "$(as_root auth apply --prune users.yaml)"
    run ! grep -r ann-canary "$DIR"
}

@test "existing data is not served while authentication cannot be enabled" {
    cluster_init 2
    cluster_start
    ctl_on 2 put key secret
    node_stop 1
    node_stop 2
    node_start 2 --auth-file users.yaml
    wait_for 30 curl -sf "$(node_url 2)/livez"
    run ! ctl_on 2 --command-timeout 0.5s get key --consistency s
    run ! timeout 1 "$COFRECTL" --endpoints "$(node_url 2)" watch key --rev 1
    [[ $output != *secret* ]]
    run ! curl -sf -m 0.5 "$(node_url 2)/v3/kv/range" -d '{"key": "a2V5", "serializable": true}'
    node_start 1
    wait_for 30 as_root get key
    wait_for 30 is_closed
}

@test "neither a restart nor a new member undoes later changes" {
    cluster_init 3 --auth-file users.yaml --initial-cluster-state auto
    cluster_start
    as_root user delete ann
    as_root auth export >before
    node_stop 3
    rm -r "$DIR/3.data"
    # A leftover request for a restore does not concern a node that joins.
    COFRE_UNSUPPORTED_RESTORE=ETCD_DISASTER_RECOVERY node_start 3
    ctl_on 3 --user root:r00t member ok-to-stop --wait 120
    as_root auth disable
    node_stop 2
    rm -r "$DIR/2.data"
    node_start 2
    wait_for 120 grep -q "an administrator has disabled authentication" "$DIR/2.log"
    ctl_on 2 member ok-to-stop --wait 120
    rm users.yaml
    node_stop 1
    node_start 1
    wait_for 30 ctl_on 1 get x
    grep -q "an administrator has disabled authentication" "$DIR/1.log"
    is "$(<before)" "$(ctl auth export)"
}

@test "no member applies the file again if authentication was enabled only between two of its ticks" {
    local i
    cluster_init 3 --auth-file users.yaml --heartbeat-interval 1000 --election-timeout 5000
    for i in 1 2 3; do node_start "$i"; done
    wait_for 60 as_root --command-timeout 60s user delete ann
    as_root auth disable
    for i in 1 2 3; do wait_for 60 test -e "$DIR/$i.data/member/auth-enabled"; done
    is "root worker" "$(ctl user list | xargs)"
}

@test "the file is applied although the log has an earlier, manual attempt at authentication" {
    local disk
    for disk in lost kept; do
        cluster_init 3 --initial-cluster-state auto
        cluster_start
        ctl user add root:manual
        ctl auth enable
        wait_for 30 ctl_on 3 --user root:manual defrag
        ctl --user root:manual auth disable
        node_signal 3 KILL
        wait_for 15 node_dead 3
        [ "$disk" = kept ] || rm -r "$DIR/3.data"
        node_start 3 --auth-file users.yaml
        wait_for 60 is_closed
        ctl --user ann:ann-canary put app/color blue
        cluster_stop
    done
}

@test "a bad file stops the start, even next to a configuration file" {
    cluster_init 1
    echo "data-dir: $DIR/1.data" >config.yaml
    ANN_PASSWORD='' node_start 1 --auth-file users.yaml --config-file config.yaml
    wait_for 30 node_dead 1
    grep 'auth-file=users.yaml.*line 3: .*ANN_PASSWORD' "$DIR/1.log"
    [ ! -e "$DIR/1.data/member" ]
}

@test "apply, export and prune" {
    cluster_init 1
    cluster_start
    has "$(ctl auth apply --dry-run users.yaml)" 'would add user "ann"'
    is "" "$(ctl user list)"
    ctl auth apply users.yaml
    ctl auth enable
    as_root auth export >saved.yaml
    run ! ctl --user ann:ann-canary auth export
    run -3 as_root auth apply --prune - <<<'users: {new: {no-password: true}}'
    has "$output" '"root" would be locked out'
    is "$(<saved.yaml)" "$(as_root auth export)"
    as_root role add cofre/hooks/secret
    as_root auth apply --prune - <<<'users: {root: {password-env: ANN_PASSWORD}}'
    is "cofre/hooks/secret root" "$(ctl --user root:ann-canary role list | xargs)"
    ctl --user root:ann-canary auth apply saved.yaml
    is "$(<saved.yaml)" "$(as_root auth export)"
    ctl --user ann:ann-canary put app/color blue
}

@test "a change of password with a hash, or with nothing, does not set an empty password" {
    local hash
    post() { curl -sf "$(node_url 1)/v3/auth/$1" -d "$2"; }
    cluster_init 1
    cluster_start
    ctl user add root:old
    ctl user add ann:old
    # shellcheck disable=SC2016 # the hash of "pw"
    hash=$(printf %s '$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW' | base64 -w0)
    post user/changepw "{\"name\": \"root\", \"hashedPassword\": \"$hash\"}"
    post user/changepw '{"name": "ann"}'
    ctl auth enable
    run ! post authenticate '{"name": "root"}'
    run ! post authenticate '{"name": "ann"}'
    ctl --user root:pw get x
}

@test "ETCD_ROOT_PASSWORD works on any port, and is needed only once" {
    cluster_init 1
    ETCD_ROOT_PASSWORD=$'r00t\r\n' run_container
    wait_for 30 node_healthy 1
    is_closed
    node_stop 1
    run_container ALLOW_NONE_AUTHENTICATION=no
    wait_for 30 as_root put key value
    node_stop 1
    ETCD_ROOT_PASSWORD=$(printf 'r00t%080d' 0) run_container
    wait_for 30 as_root put key value
    run ! grep r00t "$DIR/1.log"
}

@test "a variable that cannot take effect stops the node" {
    local setting
    touch empty db-1
    for setting in ALLOW_NONE_AUTHENTICATION=no ETCD_ROOT_PASSWORD_FILE=empty ETCD_CERT_FILE_FILE=missing \
        ETCD_START_FROM_SNAPSHOT=yes ETCD_DISASTER_RECOVERY=yes COFRE_RESTORE=/backups \
        "ETCD_ROOT_PASSWORD=$(printf %073d 0)"; do
        cluster_init 1
        [[ $setting != *DISASTER* ]] || echo --initial-cluster-state=auto >"$DIR/flags"
        run_container ETCD_SNAPSHOTS_DIR=. "$setting"
        wait_for 30 node_dead 1
        setting=${setting%=*}
        grep -E "\"(error|fatal)\".*${setting%_FILE}" "$DIR/1.log"
    done
}

@test "a configuration file does not hide a request for a restore, which a node with data ignores" {
    cluster_init 1
    printf '%s\n' "data-dir: $DIR/1.data" "listen-peer-urls: $(peer_url 1)" "listen-client-urls: $(node_url 1)" >config.yaml
    run_container ETCD_CONFIG_FILE=config.yaml ETCD_START_FROM_SNAPSHOT=yes
    wait_for 30 node_dead 1
    grep "cannot restore the backup" "$DIR/1.log"
    [ ! -e "$DIR/1.data/member" ]
    cluster_start
    node_stop 1
    run_container ETCD_CONFIG_FILE=config.yaml ETCD_START_FROM_SNAPSHOT=yes
    wait_for 30 node_healthy 1
}

@test "cofre-users --check waits for the nodes, reports a wrong password, and undoes auth disable" {
    cluster_init 1
    cluster_start
    check() { # SECONDS PASSWORD
        PATH=${COFRECTL%/*}:$PATH ETCDCTL_ENDPOINTS=$(node_url 1) ETCDCTL_PASSWORD=$2 \
            timeout "$1" sh "$ROOT/deploy/init/users.sh" --check 1
    }
    run -124 check 4 pw
    ctl user add root:pw
    ctl auth enable
    check 300 pw
    run -1 check 300 wrong
    has "$output" "password is wrong"
    ctl --user root:pw auth disable
    check 30 pw
    has "$(ctl --user root:pw auth status)" "Status: true"
}
