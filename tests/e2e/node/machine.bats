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
