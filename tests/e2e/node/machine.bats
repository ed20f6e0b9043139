#!/usr/bin/env bats
# Settings of the operating system, which must not affect the static binaries.
load ../helper

setup() {
    cluster_init 1
}

teardown() {
    show_logs
    cluster_stop
}

member_id() {
    ctl member list -w json | jq -r '.members[0].ID'
}

@test "an OpenSSL configuration without digests, or with foreign modules" {
    local id text
    cluster_start
    id=$(member_id)
    node_stop 1
    for text in 'null = on' 'foreign = on'; do
        rm -r "$DIR/1.data"
        cat >"$DIR/openssl.cnf" <<CNF
openssl_conf = start
[start]
providers = all
[all]
$text
[on]
activate = 1
module = $DIR/none.so
CNF
        export OPENSSL_CONF=$DIR/openssl.cnf
        cluster_start
        is "$id" "$(member_id)"
        ctl put /kept 1
        ctl snapshot save "$DIR/image"
        rm -rf "$DIR/restored"
        "$COFRECTL" snapshot restore "$DIR/image" --data-dir "$DIR/restored"
        node_stop 1
    done
}

# ready_word SOCKET: prints the first message at the socket. A name that begins
# with @ is abstract.
ready_word() {
    perl -MSocket -e '
        my $name = $ARGV[0] =~ s/^@/\0/r;
        socket(my $s, AF_UNIX, SOCK_DGRAM, 0) or die;
        bind($s, pack_sockaddr_un($name)) or die $!;
        open(my $ready, ">", "$ARGV[1].bound"); close $ready;
        alarm 20; recv($s, my $word, 100, 0); print "$word\n"' "$1" "$2"
}

@test "a service manager is notified when clients are served: Type=notify" {
    local kind socket to listen
    to=127.0.0.1:$(<"$DIR/1.client")
    listen=127.0.0.1:$(free_port)
    for kind in node-file node-abstract grpc-proxy gateway; do
        socket=$DIR/$kind.socket
        [ "$kind" != node-abstract ] || socket=@$DIR/abstract
        ready_word "$socket" "$DIR/$kind" >"$DIR/$kind.word" 3>&- &
        echo $! >"$DIR/listener.pid"
        wait_for 5 test -e "$DIR/$kind.bound"
        export NOTIFY_SOCKET=$socket
        case $kind in
        node-file | node-abstract) node_start 1 ;;
        *)
            "$COFRE" "$kind" start --listen-addr "$listen" --endpoints "$to" \
                >>"$DIR/$kind.log" 2>&1 3>&- &
            echo $! >"$DIR/1.pid"
            ;;
        esac
        wait_for 15 test -s "$DIR/$kind.word"
        is READY=1 "$(<"$DIR/$kind.word")"
        case $kind in node-*) node_healthy 1 ;; esac
        node_stop 1
    done
    has "$(<"$DIR/1.log")" "successfully notified init daemon"
    # If nothing listens at the socket, the node logs this and continues.
    export NOTIFY_SOCKET=$DIR/nobody
    node_start 1
    wait_for 15 grep -q "failed to notify systemd for readiness" "$DIR/1.log"
    node_healthy 1
}

# The system limits the threads of each user, so the node runs as a user without
# other threads.
@test "a thread limit: the start fails with the reason, and succeeds without the limit" {
    [ "$(id -u)" = 0 ] || skip "only root can start a node as somebody else"
    local user=$((200000000 + RANDOM)) allowed folder
    chmod 777 "$DIR"
    folder=$DIR
    while [ "$folder" != / ]; do
        folder=$(dirname "$folder")
        [ ! -O "$folder" ] || chmod a+x "$folder"
    done
    cp "$COFRE" "$DIR/cofre"
    start_as_user() { # FLAG of prlimit...: in place of the shell
        exec setpriv --reuid=$user --regid=$user --clear-groups prlimit "$@" \
            "$DIR/cofre" --name m1 --data-dir "$DIR/1.data" \
            --listen-client-urls "$(node_url 1)" \
            --advertise-client-urls "$(node_url 1)" \
            --listen-peer-urls "$(peer_url 1)" \
            --initial-advertise-peer-urls "$(peer_url 1)" \
            --initial-cluster "$(<"$DIR/initial")" >>"$DIR/1.log" 2>&1 3>&-
    }
    for allowed in 2 5 8; do
        run start_as_user --nproc=$allowed
        is 1 "$status"
        has "$(tail -n 1 "$DIR/1.log")" "the thread limit for this process is too low"
    done
    start_as_user --nofile=1000 &
    echo $! >"$DIR/1.pid"
    wait_for 20 node_healthy 1
    is OK "$(ctl put /k 1)"
}

@test "a hardened unit does not kill a node that rotates its log" {
    use_hardened_unit
    head -c 1100000 /dev/zero | tr '\0' '\n' >"$DIR/own.log"
    cluster_start --log-outputs "$DIR/own.log" --enable-log-rotation \
        --log-rotation-config-json '{"maxsize": 1, "compress": true}'
    wait_for 30 compgen -G "$DIR/own-*.gz"
    ctl put a 1
    ctl defrag
    ctl snapshot save "$DIR/copy.db"
    node_stop 1
    cluster_start
}

@test "commands work with closed standard descriptors" {
    cluster_start
    ctl put a 1 <&-
    ctl put a 2 >&-
    ctl snapshot save "$DIR/copy.db" <&- >&- 2>&-
    "$COFRECTL" snapshot status "$DIR/copy.db"
}

@test "a node restarts itself without /proc" {
    unshare -m true || skip "cannot create a mount namespace"
    cluster_init 2 --initial-cluster-state auto
    cat >"$DIR/without-proc" <<SCRIPT
#!/usr/bin/env -S unshare -m bash
mount -t tmpfs none /proc && exec -a cofre "$COFRE" --data-dir="$DIR/1.data" "\$@"
SCRIPT
    chmod +x "$DIR/without-proc"
    COFRE=$DIR/without-proc node_start 1
    node_start 2
    wait_for 30 ctl_on 1 put a 1
    node_kill 2
    ETCD_DATA_DIR=$DIR/1.data wait_for 60 ctl_on 1 host recover --yes
    wait_for 30 ctl_on 1 put a 2
}

@test "a node uses no transparent huge pages" {
    cluster_start
    grep -E '^THP_enabled:\s0' "/proc/$(<"$DIR/1.pid")/status"
}

@test "a node does not believe a resident size that includes the mapping of its store" {
    unshare -m true || skip "cannot create a mount namespace"
    echo 268500000 268440000 0 0 0 0 0 >"$DIR/statm" # as under gVisor
    cat >"$DIR/sandboxed" <<SCRIPT
#!/usr/bin/env -S unshare -m bash
mount --bind "$DIR/statm" /proc/\$\$/statm && exec "$COFRE" "\$@"
SCRIPT
    chmod +x "$DIR/sandboxed"
    COFRE=$DIR/sandboxed cluster_start
    head -c 1000000 /dev/zero | ctl put large
    curl -s "$(node_url 1)/metrics" | grep -E '^cofre_memory_free_bytes [1-9]'
}
