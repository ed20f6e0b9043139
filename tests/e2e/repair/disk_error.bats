#!/usr/bin/env bats
# A disk with temporary write errors, such as a full thin volume: the member ends and is started
# again, and later the power fails. The disk is a zram device with a limit of memory that the test
# sets.
# bats file_tags=safety
load ../helper

device=zram0
# The store is written only after megabytes of puts, so its tests use large values.
LOG_VALUE_BYTES=3000 STORE_VALUE_BYTES=30000

setup() {
    [ "$(id -u)" = 0 ] && [ -b /dev/$device ] ||
        skip "needs root and a zram device"
    exec 8>"${XDG_RUNTIME_DIR:-/run}/cofre-test-$device.lock"
    flock 8
    [ "$(<"/sys/block/$device/initstate")" = 0 ] ||
        skip "/dev/$device is in use"
    use_hardened_unit
    cluster_init 1
    echo 300M >"/sys/block/$device/disksize"
    # Without a journal: an error in it would make the whole disk read-only.
    mkfs.ext4 -q -F -b 4096 -O ^has_journal "/dev/$device"
    mkdir "$DIR/disk"
    mount_disk
    ln -s "$DIR/disk/data" "$DIR/1.data"
}

teardown() {
    cluster_stop
    show_logs
    if [ -d "${DIR:-/nonexistent}/disk" ]; then
        umount "$DIR/disk" || true
        wait_for 120 give_back
    fi
}

# Fails while another test's network namespace, made during this test, still has the
# disk mounted.
give_back() {
    echo 1 >"/sys/block/$device/reset"
}

mount_disk() {
    mount -o noatime "/dev/$device" "$DIR/disk"
}

make_value() { # BYTES
    VALUE=$(head -c "$1" /dev/urandom | base64 -w0)
}

# put KEY: records the key if the member has acknowledged it.
put() {
    "$COFRECTL" --endpoints "$(node_url 1)" --command-timeout=2s \
        put "$1" -- "$VALUE" >/dev/null 2>&1 8>&- && echo "$1" >>"$DIR/acked"
}

# put_until_it_ends FIRST
put_until_it_ends() {
    local i
    for ((i = $1; i < $1 + 5000; i++)); do
        put "full/$i" || ! node_dead 1 || return 0
    done
    echo "the member goes on without a disk" >&2
    return 1
}

# Lets the disk accept PAGES more pages.
disk_full_after() {
    local used
    used=$(awk '{ print $3 }' "/sys/block/$device/mm_stat")
    echo $((used + 4096 * $1)) >"/sys/block/$device/mem_limit"
}

nothing_is_lost() { # FLAG...
    local i
    mkdir "$DIR/disk/data"
    cluster_start "$@"
    for i in {1..30}; do put "before/$i"; done
    disk_full_after 40
    put_until_it_ends 0
    echo 0 >"/sys/block/$device/mem_limit"
    cluster_start "$@"
    for i in {1..60}; do put "after/$i"; done
    node_stop 1
    # Drops the page cache, so that only the contents of the disk remain.
    umount "$DIR/disk"
    mount_disk
    cluster_start "$@"
    "$COFRECTL" --endpoints "$(node_url 1)" get "" --prefix --keys-only |
        sed '/^$/d' | sort >"$DIR/found"
    [ "$(wc -l <"$DIR/acked")" -ge 90 ]
    is "" "$(sort "$DIR/acked" | comm -23 - "$DIR/found")"
}

@test "after a failed sync of the log it is read from the disk again" {
    make_value "$LOG_VALUE_BYTES"
    nothing_is_lost
}

@test "after a failed sync of the store it is read from the disk again" {
    make_value "$STORE_VALUE_BYTES"
    nothing_is_lost --wal-dir "$DIR/log"
}

# Fills the disk, and starts a program that maps the store. Fails if the mapped pages are all on
# the disk, as they are when only a write of the file system's metadata has failed.
hold_unwritten_pages() {
    local store=$DIR/disk/data/member/store.mdb
    cluster_start --wal-dir "$DIR/log" && disk_full_after 40 && put_until_it_ends 0 || return 1
    echo 0 >"/sys/block/$device/mem_limit"
    rm -f "$DIR/reader.log"
    background reader python3 -uc 'import mmap, os, sys, time
pages = mmap.mmap(os.open(sys.argv[1], os.O_RDONLY), 0, prot=mmap.PROT_READ)
print("mapped", len(pages[:]))
time.sleep(300)' "$store" 8>&-
    wait_for 30 grep -q mapped "$DIR/reader.log" || return 1
    dd if="$store" iflag=direct bs=1M status=none | cmp -s - "$store" || return 0
    node_kill reader
    return 1
}

@test "a node does not start while another program keeps unwritten pages of its store in memory" {
    make_value "$STORE_VALUE_BYTES"
    mkdir "$DIR/disk/data"
    wait_for 60 hold_unwritten_pages
    node_start 1 --wal-dir "$DIR/log"
    wait_for 60 node_dead 1
    grep -q "stop other programs that have the file open" "$DIR/1.log"
    node_kill reader
    cluster_start --wal-dir "$DIR/log"
}
