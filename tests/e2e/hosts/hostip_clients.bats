#!/usr/bin/env bats
# Runs the guides on clients, proxies, webhooks, migration and rollback on HostIP hosts.
# Third-party applications are not started; only the commands that prepare the cluster for them run.
# shellcheck disable=SC2016 # for the host's shell
load ../helper
load ../hosts
load ../machines
load ../hostip

ADDRESSES="s/10\.0\.0\./$NET./g"
# Makes a command run until its host stops.
DETACH='>>detached.log 2>\&1 \&'

copy_programs() { # NUMBER
    follow "$1" compose 'compose cp' "s, /usr/local/bin/, $DIR/$1/bin/,"
}

value_is() { # VALUE KEY
    is "$1" "$(as_root 2 get "$2" --print-value-only)"
}

# Prints the first command in each row of the table of tasks.
tasks() { # GUIDE
    sed -n '/^| Task/,/^$/s/^|[^|]*| `\([^`]*\)`.*/\1/p' "$ROOT/docs/guides/$1.md" | grep .
}

# ---- clients

step_command_line() {
    local task revision
    follow_in_container 1 command-line 'put app/color' '/watch/d'
    has "$(follow 1 command-line 'put app/color' 's/.*watch.*/timeout 3 & --rev 1/')" PUT
    revision=$(as_root 1 put staging/size 1 -w json | jq .header.revision)
    tasks command-line | sed "/--ttl/s/KEY/expiring/; s/VALUE/1/; s/COMMAND/true/; s/HOST/$NET.4/
        /^mv/s/\$/ --force/; s/KEY --at 2h/app\/color --at $revision/" >commands
    while read -r task; do
        case $task in
        edit*) on 1 "EDITOR='sed -i s/2/3/' cofrectl $task" ;;
        diff*) has "$(on 1 "docker compose exec etcd cofrectl $task")" color ;;
        *) on 1 "docker compose exec etcd cofrectl $task" ;;
        esac
    done <commands
    value_is 3 KEY
    is 1 "$(as_root 4 get app/size --print-value-only)"
    follow 1 command-line 'cofrectl export' '1s,.*,&; sed -i s/blue/green/ app.yaml,'
    value_is green app/color
    printf '%s\n' '#!/bin/sh' 'echo "color=$COLOR"; cofrectl get --prefix services/' >1/cofre/server
    chmod +x 1/cofre/server
    as_root 1 put common/region south
    run -0 follow 1 command-line 'cofrectl run'
    has "$output" color=green
    has "$output" $'\n'"$NET.1:80"
}

step_webhooks() {
    local to="s,https://example.com,http://$NET.100:9000,"
    mkdir hook
    HOOK_ADDRESS=$NET.100 background hook ip netns exec "$TAG-hub" \
        /usr/bin/python3 "$ROOT/tests/e2e/hook_mock.py" 9000 hook
    follow_in_container 1 webhooks 'hook add' "$to; /remove/d" | grep -o 'whsec_[^ ]*' >hook/secret
    as_root 1 put app/hooked value
    wait_for 30 grep app/hooked hook/posts
    follow_in_container 1 webhooks 'hook add' '/remove/!d'
}

step_proxies() { # FLAG...: for the gRPC proxy
    local login=${PASSWORD:+--user root:$PASSWORD} host=$((${#TLS[@]} ? 2 : 1))
    follow "$host" proxies grpc-proxy "$ADDRESSES; 1s,$, $*,; s/$/ $DETACH/"
    wait_for 15 on "$host" "cofrectl --endpoints 127.0.0.1:23790 $login put proxied $host"
    is "$host" "$(on "$host" "cofrectl --endpoints 127.0.0.1:23791 $login $* get team/proxied --print-value-only")"
    on "$host" curl -fsS 127.0.0.1:23790/proxy/{health,metrics} >/dev/null
}

step_console() { # CURL-FLAG...
    local url=http${TLS:+s}://localhost:2379
    has "$(on 1 curl -fsS --compressed "$@" "$url/ui/")" '<script'
    has "$(on 1 curl -fsS "$@" "$url/ui/settings.json")" true
    # A browser on another machine sends the host's address, which the container does not have.
    url=${url/localhost/$NET.1}
    fetch "${TLS[@]}" ${PASSWORD:+-u "root:$PASSWORD"} -H "Origin: $url" -d value "$url/kv/edited"
}

step_http() { # CURL-FLAG...
    local revision adapt="s,KV,localhost:2379/kv,; s,localhost,http${TLS:+s}://&,; s,curl,& -fsS -m 30 $*,"
    has "$(follow 1 http 'curl -d blue' "$adapt")" blue
    echo image >1/cofre/logo.png
    revision=$(as_root 1 put app/color blue -w json | jq .header.revision)
    # The rows are independent, so the deletion moves to the end.
    tasks http | sed "$adapt; s/17/$revision/; s/at=1h/rev=$revision/; /If-None/s/color/absent/
        /event-stream/s/\$/ -m 2 || [ \$? = 28 ]/; /DELETE.*recurse/{h;d}; \$G" >commands
    on 1 "$(<commands)"
    value_is up hosts/a
}

example() { # FILE
    is hello "$(on 1 "PYTHONPATH=$DIR/usr/lib/python3/dist-packages /usr/bin/python3 $DIR/$1")"
}

step_library() {
    local file
    install_there
    awk '/^```./ { file = "example" (++n) "." substr($0, 4); next }
        /^```/ { file = "" } file { print >file }' "$ROOT/docs/guides/library.md"
    compile_there hello example*.c
    is hello "$(on 1 "$DIR/hello")"
    for file in example*.python; do
        if grep -q ca_cert "$file"; then
            sed "$ADDRESSES; s,/etc/cofre/,/etc/cofre-ca/," "$file" >cluster.python
        else
            example "$file"
        fi
    done
}

step_secure_clients() {
    as_root 1 user add app:secret
    as_root 1 user grant-role app app
    example cluster.python
    as_root 1 put app/color blue
    cp ca.pem 1/cofre/
    has "$(follow 1 command-line 'context set' "s,^,HOME=$DIR/1 ,; 2s/$/ <<<s3cret/")" blue
}

step_applications() {
    follow_in_container 1 applications 'role add patroni'
    as_nobody 3 --user patroni:s3cret put /service/leader a
    run ! as_nobody 3 --user patroni:s3cret put /registry/a a
    # Kamaji's recipe begins with a cluster that has no root user.
    as_root 1 auth disable
    as_root 1 user delete root
    in_turn set_env ETCDCTL_USER= ClientCA=/certificates/ca.pem ETCD_CLIENT_CERT_AUTH=true ETCD_AUTO_COMPACTION_RETENTION=5m
    in_turn apply_env
    follow 1 applications 'cert client root' '1s,^,cd /etc/cofre-ca; ,; /kubectl/d'
    on 1 'cp /etc/cofre-ca/root.* .'
    PASSWORD='' TLS+=(--cert 1/cofre/root.pem --key 1/cofre/root.key)
    has "$(as_root 3 auth status)" "Status: true"
}

@test "the guides on clients work, also with users and TLS" {
    local ca=(--cacert /etc/cofre-ca/ca.pem)
    HOSTS=(4)
    prepare_host 4
    follow 4 compose HostIP=
    HOSTS=(1 2 3)
    in_turn prepare_host
    in_turn on "printf '%s\n' ETCD_WEBHOOK_TARGETS=any ETCD_UI=write >.env"
    together follow compose HostIP=
    in_turn copy_programs
    step_command_line
    step_proxies
    step_console
    step_http
    step_library
    step_users
    step_tls_on
    check_cluster
    step_webhooks
    step_proxies "${ca[@]}"
    step_console "${ca[@]}"
    step_http "${ca[@]}" -u root:r00t
    step_secure_clients
    step_applications
    check_cluster
}

# ---- migration and rollback

# The hosts have no systemd, so `etcd` starts a member in the background, and `systemctl` stops it.
install_etcd() { # NUMBER
    local url=http://$NET.$1
    cp "$ETCDCTL37" "$1/bin/etcdctl"
    cp "$ETCDUTL" "$1/bin/etcdutl"
    cat >"$1/bin/etcd" <<SCRIPT
#!/bin/sh
$ETCD --name m$1 --data-dir /var/lib/etcd --initial-cluster $MEMBERS \
    --listen-peer-urls $url:2380 --initial-advertise-peer-urls $url:2380 \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls $url:2379 "\$@" >>$DIR/etcd$1.log 2>&1 &
echo \$! >/run/etcd.pid
SCRIPT
    printf '%s\n' '#!/bin/sh' 'pid=$(cat /run/etcd.pid) && kill "$pid"' \
        'while [ -e "/proc/$pid/exe" ]; do sleep 0.2; done' >"$1/bin/systemctl"
    chmod +x "$1"/bin/*
    on "$1" 'mount -t tmpfs private /srv; id etcd || useradd --system etcd; etcd'
}

migrate() { # NUMBER
    on "$1" rm -f .env
    follow "$1" migrate-from-etcd COFRE_DATA "s/m1\.etcd/m$1.etcd/"
    check_cluster_of_any
}

# Runs these lines of a procedure. The guide's replacement for systemctl comes with them.
roll_back() { # NUMBER PATTERN LINES [SED-SCRIPT]
    block migrate-from-etcd 'compose down' >"$1/stop"
    follow "$1" migrate-from-etcd "$2" "$3!d; s,systemctl stop UNIT,. ../stop,; s/etcd \.\.\./etcd/
        s|m1=http://[0-9.:]*|$MEMBERS|; s/ m1 / m$1 /; s/10\.0\.0\.1/$NET.$1/; ${4:-}"
}

member_id() { # ASKED-HOST NUMBER
    as_root "$1" member list | grep -F "$NET.$2:" | cut -d, -f1
}

# Host 2 replaces the only member, on host 1.
migrate_to_new_host() {
    local adapt="s/old2=.*,new1/new1/; s/10\.0\.0\.11/$NET.2/g; $ADDRESSES"
    follow 1 migrate-from-etcd new1 "1!d; $adapt"
    follow 2 migrate-from-etcd new1 "/^etcdctl/d; $adapt; /listen-client/s/$/ $DETACH/"
    wait_for 15 follow 1 migrate-from-etcd new1 "/NEW-ID/!d; s//$(member_id 1 2)/"
    wait_for 15 follow 1 migrate-from-etcd new1 "/OLD-ID/!d; s//$(member_id 1 1)/"
    HOSTS=(2)
    check_cluster_of_any
}

roll_back_member() { # NUMBER
    local other=$(($1 % 3 + 1)) line id
    for line in 1 2 3 4 5 6 7; do
        id=$(member_id "$other" "$1")
        wait_for 15 roll_back "$1" 'member remove ID' "$line" "s/ ID/ $id/; s/^etcdctl/ETCDCTL_ENDPOINTS=$NET.$other:2379 &/"
    done
    check_cluster_of_any
}

# etcd does not support ok-to-stop, which check_cluster uses.
check_cluster_of_any() {
    local i
    wait_for 15 as_root "${HOSTS[0]}" put "written/$((++WRITTEN))" value
    for i in "${HOSTS[@]}"; do wait_for 15 check_host "$i"; done
}

@test "a cluster migrates from etcd, and rolls back by each procedure" {
    local before
    [ -n "$ETCD" ] && [ -n "$ETCDCTL37" ] && [ -n "$ETCDUTL" ] || skip "no etcd 3.7 here"
    HOSTS=(1 2 3) MEMBERS=m1=http://$NET.1:2380,m2=http://$NET.2:2380,m3=http://$NET.3:2380
    in_turn prepare_host
    in_turn install_etcd
    check_cluster_of_any
    in_turn migrate
    in_turn copy_programs
    in_turn roll_back_member

    in_turn migrate
    roll_back 1 rollback.db 1
    cp 1/cofre/rollback.db 2/cofre/
    cp 1/cofre/rollback.db 3/cofre/
    together roll_back rollback.db 2
    together roll_back rollback.db '3,$'
    check_cluster_of_any

    before=$WRITTEN
    in_turn migrate
    together roll_back force-new-cluster 1,2
    roll_back 1 force-new-cluster 3,4
    HOSTS=(1) WRITTEN=$before
    check_cluster_of_any
    migrate_to_new_host
}
