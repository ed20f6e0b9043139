# Functions of the end-to-end tests. They run a cluster as local processes and keep its
# state in files below $DIR, so that setup_file can start one cluster for all tests of a
# file. Tests wait for conditions with wait_for and never for a fixed time. tests/e2e.sh
# sets the paths of the programs:
#   COFRE, COFRECTL                 the programs under test
#   ETCDCTL34, ETCDCTL37, ETCDUTL   etcd's programs ("": not available)
bats_require_minimum_version 1.5.0

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
: "${BUILD:=$ROOT/build}"
: "${COFRE:=$BUILD/cofre}" "${COFRECTL:=$BUILD/cofrectl}"
: "${ETCDCTL34:=}" "${ETCDCTL37:=}" "${ETCDUTL:=}"
export ROOT BUILD COFRE COFRECTL ETCDCTL34 ETCDCTL37 ETCDUTL

# shellcheck source=tests/lib/conditions.bash
. "$ROOT/tests/lib/conditions.bash"
# shellcheck source=tests/lib/children.bash
. "$ROOT/tests/lib/children.bash"

now_ms() {
    echo $((${EPOCHREALTIME/./} / 1000))
}

# once NAME COMMAND...: runs the command for the first file of a run of tests/e2e.sh that needs
# its result. The other files wait for it.
once() {
    local mark=${E2E_RUN_DIR:-$BATS_RUN_TMPDIR}/once-$1
    {
        flock 9
        [ -e "$mark" ] || { "${@:2}" 9>&- && touch "$mark"; }
    } 9>"$mark.lock"
}

# ---- ports

# shellcheck source=tests/lib/ports.bash
. "$ROOT/tests/lib/ports.bash"

# ---- a cluster of processes

# cluster_init N [FLAG...]: writes the files of N members to $DIR, without starting them.
# $DIR/set lists the numbers of the current members.
cluster_init() {
    local n=$1 i list='' -
    set +T # bats would record a stack trace before each command
    shift
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/cluster.XXXXXX")
    export DIR
    for ((i = 1; i <= n; i++)); do
        free_port >"$DIR/$i.client"
        free_port >"$DIR/$i.peer"
        list+=,m$i=$(peer_url "$i")
        echo "$i" >>"$DIR/set"
    done
    echo "${list#,}" >"$DIR/initial"
    echo "e2e-${DIR##*.}" >"$DIR/token"
    printf '%s\n' "$@" >"$DIR/flags"
}

# node_start I [FLAG...]: starts member I and writes its process id to $DIR/I.pid. Without
# ADAPTIVE=1 its timeouts are fixed: with the shortest ones, the first stall on a busy
# machine would cause an election.
node_start() {
    local i=$1 flags peer
    shift
    peer=$(peer_url "$i")
    mapfile -t flags <"$DIR/flags"
    [ -n "${flags[*]}" ] || flags=()
    [ -n "${ADAPTIVE:-}" ] || flags=(--election-timeout 1000 "${flags[@]}")
    # Members with an even number run with I/O threads, so that both modes are tested.
    ETCD_IO_THREADS=${ETCD_IO_THREADS:-$((2 - i % 2))} \
        "$COFRE" --name "m$i" --data-dir "$DIR/$i.data" \
        --listen-client-urls "http://127.0.0.1:$(<"$DIR/$i.client")" \
        --advertise-client-urls "http://127.0.0.1:$(<"$DIR/$i.client")" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
        --initial-cluster "$(<"$DIR/initial")" \
        --initial-cluster-token "$(<"$DIR/token")" \
        --initial-cluster-state new "${flags[@]}" "$@" \
        >>"$DIR/$i.log" 2>&1 3>&- </dev/null &
    echo $! >"$DIR/$i.pid"
}

# Starts a program in the background. Its output goes to $DIR/NAME.log. cluster_stop stops
# it by its process id in $DIR/NAME.pid.
background() { # NAME COMMAND...
    local name=$1
    shift
    "$@" >>"$DIR/$name.log" 2>&1 3>&- </dev/null &
    echo $! >"$DIR/$name.pid"
}

# A new cluster gets the ID of its history a moment after it begins to serve.
await_history_id() { # [MEMBER]
    wait_for 30 has_lines 1 '"history":"[1-9a-f]' curl -s -m 5 "$(peer_url "${1:-1}")/cofre/host"
}

# The syncs of members that start later are delayed by the milliseconds in $DIR/NUMBER.delay.
use_slow_disks() {
    local program=$BUILD/faults/slow_disk
    once slow_disk make_here "${program#"$ROOT"/}"
    "$program" "$DIR/none" true || skip "the kernel has no seccomp notifications"
    # shellcheck disable=SC2016 # the wrapper expands them
    printf '#!/bin/sh\nexec "%s" "$DIR/${2#m}.delay" "%s" "$@"\n' "$program" "$COFRE" >"$DIR/cofre"
    chmod +x "$DIR/cofre"
    COFRE=$DIR/cofre
}

# Members that start later die at any system call that a hardened unit may forbid.
use_hardened_unit() {
    if ! command -v systemd-analyze >/dev/null; then
        echo "# left out: the filter of system calls, which needs systemd-analyze" >&3
        return
    fi
    printf '#!/bin/sh\nexec python3 "%s" "%s" "%s" "$@"\n' "$ROOT/tests/e2e/hardened.py" \
        "$ROOT/deploy/systemd/cofre.service" "$COFRE" >"$BATS_TEST_TMPDIR/hardened"
    chmod +x "$BATS_TEST_TMPDIR/hardened"
    COFRE=$BATS_TEST_TMPDIR/hardened
}

members() {
    echo "$(<"$DIR/set")"
}

cluster_start() {
    local i
    for i in $(members); do node_start "$i" "$@"; done
    for i in $(members); do
        wait_for 15 node_healthy "$i" || {
            show_logs
            return 1
        }
    done
}

node_url() {
    echo "http://127.0.0.1:$(<"$DIR/$1.client")"
}

# With PEER_SCHEME=https the test has to pass flags with certificates.
peer_url() {
    echo "${PEER_SCHEME:-http}://127.0.0.1:$(<"$DIR/$1.peer")"
}

# Whether the member answers a linearizable read, which /health performs. Starting curl would
# take several times as long as the request.
node_healthy() {
    local response=''
    {
        # In a subshell, which SIGPIPE may end.
        (printf 'GET /health HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' >&7) &&
            read -rd '' -t 2 -u 7 response
    } 2>/dev/null 7<>"/dev/tcp/127.0.0.1/$(<"$DIR/$1.client")" || true
    [[ $response == HTTP/1.?\ 200*'"true"'* ]]
}

# Whether any thread of the process runs. The first thread may be a zombie while others
# still hold the listening sockets.
node_alive() {
    local pid tasks
    [ -f "$DIR/$1.pid" ] || return 1
    pid=$(<"$DIR/$1.pid")
    tasks=("/proc/$pid/task"/*)
    [ -e "${tasks[0]}" ] || return 1
    [ "${#tasks[@]}" -gt 1 ] || ! grep -qs '^State:.Z' "/proc/$pid/status"
}

node_dead() {
    ! node_alive "$1"
}

node_signal() { # member signal
    kill "-$2" "$(<"$DIR/$1.pid")"
}

# Ends the process with SIGKILL, without a regular shutdown.
node_kill() {
    node_signal "$1" KILL
    wait_for 5 node_dead "$1"
}

node_stop() {
    node_signal "$1" TERM
    wait_for 15 node_dead "$1"
}

# The kernel reuses process IDs within a minute. The processes of this test have $DIR in their
# environment.
is_own_process() { # PID
    grep -qsF "$DIR" "/proc/$1/environ"
}

# Kills all processes that were started for $DIR.
cluster_stop() {
    local file pid
    for file in "${DIR:-/nonexistent}"/*.pid; do
        [ -f "$file" ] || continue
        pid=$(<"$file")
        if is_own_process "$pid"; then
            kill -KILL "$pid" 2>/dev/null || true
            wait "$pid" 2>/dev/null || true
        fi
    done
}

# Prints for each process whether it runs, and in which kernel function its threads wait,
# or its exit status and last messages.
show_processes() {
    local file name pid status
    for file in "${DIR:-/nonexistent}"/*.pid; do
        [ -f "$file" ] || continue
        name=$(basename "$file" .pid) pid=$(<"$file") status=0
        if is_own_process "$pid"; then
            echo "---- $name runs; its threads are in: $(
                awk 1 "/proc/$pid/task"/*/wchan 2>/dev/null | sort | uniq -c |
                    tr -s ' \n' ' ')"
        else
            wait "$pid" 2>/dev/null || status=$?
            # Status 127: the process is not a child of this shell.
            echo "---- $name has ended, with status $status"
            tail -n 3 "$DIR/$name.log" 2>/dev/null | cut -c1-500
        fi
    done
}

# For teardown functions: prints the end of each log if the test has failed. The processes come
# last, because the summary of a run repeats only the last lines.
show_logs() {
    [ -z "${BATS_TEST_COMPLETED:-}" ] || return 0
    local log
    for log in "${DIR:-/nonexistent}"/*.log; do
        [ -f "$log" ] || continue
        echo "---- $log"
        tail -n "${E2E_LOG_LINES:-15}" "$log" | cut -c1-300
    done
    show_processes
}

# ---- clients

# Sets $addresses to the endpoints of all members, without the cost of a subshell.
find_endpoints() {
    local i
    addresses=
    for i in $(<"$DIR/set"); do addresses+=${addresses:+,}127.0.0.1:$(<"$DIR/$i.client"); done
}

endpoints() {
    local addresses
    find_endpoints
    echo "$addresses"
}

# ctl ARG...: runs cofrectl with the endpoints of all members; ctl_on I ARG...: with the
# endpoint of member I.
ctl() {
    local addresses -
    set +T # bats would record a stack trace before each command of find_endpoints
    find_endpoints
    "$COFRECTL" --endpoints="$addresses" "$@"
}

ctl_on() {
    local i=$1
    shift
    "$COFRECTL" --endpoints="127.0.0.1:$(<"$DIR/$i.client")" "$@"
}

# Whether the variable names a program of etcd. If not, the summary reports the omitted check.
has_peer() { # VARIABLE
    [ -z "${!1:-}" ] || return 0
    echo "# left out: a check with the program of \$$1" >&3
    return 1
}

# each_client FUNCTION [ARG...]: calls the function once for each available client, cofrectl
# and etcdctl, with the client's command line in the array CTL and a key prefix in PREFIX.
# shellcheck disable=SC2034 # the called function uses CTL and PREFIX
each_client() {
    local name client
    for name in COFRECTL ETCDCTL34 ETCDCTL37; do
        has_peer "$name" || continue
        client=${!name}
        CTL=("$client" --endpoints="$(endpoints)")
        PREFIX=/$BATS_TEST_NUMBER/$(basename "$client")-$RANDOM/
        echo "client: $client"
        # "|| ..." after this call would disable errexit in the function, by which bats
        # detects failures.
        "$@"
    done
}

# Prints the etcd version that cofre reports to clients.
spoken_version() {
    (exec -a etcdctl "$COFRECTL" version) | sed -n '1s/.*: //p'
}

# Prints the number of the member that considers itself the leader; fails if there is none.
leader() {
    local i lead='' answer
    for i in $(members); do
        node_alive "$i" || continue
        answer=$(ctl_on "$i" --command-timeout=10s endpoint status -w json) || continue
        # Without jq, whose start takes five times as long as the command.
        if [[ $answer =~ \"member_id\":([0-9]+).*\"leader\":([0-9]+) &&
            ${BASH_REMATCH[1]} == "${BASH_REMATCH[2]}" ]]; then
            lead=$i
        fi
    done
    [ -n "$lead" ] && echo "$lead"
}

id_of() { # member
    ctl member list | grep "127.0.0.1:$(<"$DIR/$1.peer")" | cut -d, -f1
}

# The phase in the state of a member's data directory.
phase_of() { # member
    jq -r .phase "$DIR/$1.data/member/state"
}

is_in_phase() { # member phase
    [ "$(phase_of "$1")" = "$2" ]
}

history_of() { # member: id, parent and the revision at which they part
    jq -r .history "$DIR/$1.data/member/state"
}

has_history() { # member
    [[ $(history_of "$1") =~ ^[1-9a-f] ]]
}

is_leader() {
    [ "$(leader)" = "$1" ]
}

# For wait_for, because a transfer can fail.
make_leader() { # MEMBER
    local old
    old=$(leader) || return
    [ "$old" = "$1" ] || { ctl_on "$old" move-leader "$(id_of "$1")" && is_leader "$1"; }
}

# Runs make in this checkout. A lock serializes parallel test files, which share the build directory.
make_here() { # ARGUMENT...
    flock "$BUILD/.install" make -s -C "$ROOT" BUILD="$BUILD" "$@"
}

# Gives this name to an image of $COFRE. A run of tests/e2e.sh builds the image of each program
# once, and removes it at the end.
name_image() { # NAME
    local shared
    if [ -n "${E2E_RUN_DIR:-}" ]; then
        shared=${E2E_RUN_DIR##*.}-${COFRE##*/}
        once "$shared" "$ROOT/deploy/image.sh" "cofre-e2e:run-$shared"
        docker tag "cofre-e2e:run-$shared" "$1"
    else
        "$ROOT/deploy/image.sh" "$1"
    fi
}

# Installs cofre below $DIR/usr.
install_there() {
    make_here PREFIX="$DIR/usr" install
}

# compile_there PROGRAM SOURCE [FLAG...]: builds $DIR/PROGRAM with the client library that
# install_there has installed, found by pkg-config.
compile_there() {
    local flags program=$DIR/$1 source=$2
    shift 2
    read -ra flags <<<"$(PKG_CONFIG_PATH=$DIR/usr/lib/pkgconfig \
        pkg-config --cflags --libs cofre)"
    (cd "$DIR" && gcc -Wall -Werror -o "$program" "$source" "${flags[@]}" "$@")
}

# Prints a checksum of all keys of a member, by a serializable read of its own store.
contents() {
    ctl_on "$1" get "" --prefix --consistency=s -w json | jq -c .kvs |
        md5sum | cut -d' ' -f1
}

same_contents() { # member member
    [ "$(contents "$1")" = "$(contents "$2")" ]
}
