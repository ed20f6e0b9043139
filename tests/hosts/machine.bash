# Gives each test a new guest of the kind in HOST, with an empty disk, and runs commands in it.
# IMAGE is the directory that image.sh has filled. No guest has a network interface except loopback.
bats_require_minimum_version 1.5.0
load ../lib/conditions
load ../lib/children

# These limits only end a test that hangs, so they are far beyond what a busy machine needs.
COMMAND_TIMEOUT_S=600 GUEST_TIMEOUT_S=1800
# shellcheck disable=SC2034 # for conditions.bash; each attempt is costly on an emulated processor
WAIT_PAUSE_S=0.3

setup() {
    DIR=$BATS_TEST_TMPDIR
    if [ "$HOST" = gvisor ]; then
        cp -a "$IMAGE/root" "$DIR/root"
    else
        truncate -s 400M "$DIR/disk"
        "mkfs.${HOST/systemd/ext4}" -q "$DIR/disk" >/dev/null
    fi
    boot
}

teardown() {
    if [ -z "${BATS_TEST_COMPLETED:-}" ]; then
        {
            tail -n 8 "$DIR/console"
            COMMAND_TIMEOUT_S=20 guest 'tail -n 12 /run/node.log || journalctl -n 12 -u cofre'
        } 2>&1 | cut -c1-400
    fi
    power_off
    rm -rf "${DIR:?}"/{disk,root}
}

exec_qemu() {
    local disks=(-drive "file=$DIR/disk,format=raw,if=virtio,cache=unsafe")
    [ "$HOST" != systemd ] ||
        disks+=(-drive "file=$BUILD/hosts/debian.img,format=raw,if=virtio,snapshot=on")
    # The kernel's check of the timer fails if qemu has to wait for a processor.
    exec timeout --foreground "$GUEST_TIMEOUT_S" qemu-system-x86_64 -nodefaults -no-reboot \
        -display none -nic none -accel tcg -cpu Westmere,+rdrand -m 1024 "${disks[@]}" \
        -kernel "$BUILD"/hosts/kernel/boot/vmlinuz-* -initrd "$IMAGE/initrd" \
        -append 'console=ttyS0 loglevel=5 panic=-1 no_timer_check mitigations=off cryptomgr.notests' \
        -serial stdio -serial "pipe:$DIR/agent" </dev/null
}

exec_gvisor() {
    exec timeout --foreground "$GUEST_TIMEOUT_S" \
        runsc --root "$DIR/runsc" --network=none --ignore-cgroups \
        'do' -quiet -force-overlay=false -root "$DIR/root" -cwd / /bin/sh /opt/agent.sh \
        <>"$DIR/agent.in" 1<>"$DIR/agent.out"
}

boot() {
    rm -f "$DIR"/agent.{in,out}
    mkfifo "$DIR"/agent.{in,out}
    if [ "$HOST" = gvisor ]; then exec_gvisor; else exec_qemu; fi >>"$DIR/console" 2>&1 3>&- &
    MACHINE=$!
    read_response
}

# The guest is not told, so whatever it has not written to its disk is lost.
power_off() {
    [ "$HOST" != gvisor ] || runsc --root "$DIR/runsc" list -quiet |
        xargs -rn 1 runsc --root "$DIR/runsc" delete -force
    end_children TERM "$MACHINE"
}

# Prints the agent's next response, and returns its status. Fails if the guest exits or hangs.
read_response() {
    local line deadline=$((SECONDS + COMMAND_TIMEOUT_S)) -
    set +T # as in within()
    while kill -0 "$MACHINE" 2>/dev/null && ((SECONDS < deadline)); do
        read -rt 0 || {
            pause 0.05
            continue
        }
        IFS= read -rt "$COMMAND_TIMEOUT_S" line || break
        [[ $line != '@status '* ]] || return "${line#* }"
        echo "$line"
    done <>"$DIR/agent.out"
    echo "the guest does not respond" >&2
    return 255
}

# guest COMMAND...: runs a line of shell in the guest. guest/agent.sh has functions for it.
guest() {
    echo "$*" 1<>"$DIR/agent.in"
    read_response
}

prints() { # TEXT COMMAND...
    is "$1" "$(guest "${@:2}")"
}

# Waits until the node serves or has exited.
node_settles() {
    wait_for 60 guest 'client health || node_has_exited'
}

start_node() {
    guest node_start
    node_settles
    prints running node_state
}

stop_node() { # SIGNAL STATUS
    guest node_signal "$1"
    wait_for 60 prints "$2" node_state
}

# Writes in the background, and returns when the node has acknowledged some of the keys.
start_writer() { # BYTES
    guest "write_until_failure 0 $1 &"
    wait_for 60 guest '[ "$(acknowledged)" -ge 50 ]'
}

write_keys() { # FIRST COUNT BYTES
    guest client write "$@" '>/dev/null'
}

open_watches() { # COUNT
    guest watchers_start "$1"
    wait_for 120 guest test -s /run/watchers
    prints "$1" cat /run/watchers
}
