# Bytes that reach the device under light loads. The data directory is on a loop
# device with its own ext4, so that /proc/diskstats counts nothing else.
# shellcheck shell=bash disable=SC2154 # set by those who source it

# wear_mount NAME: sets `disk` to the mount point and `device` to the device's name.
wear_mount() {
    local path
    if [ "$(id -u)" != 0 ] || ! losetup --find >/dev/null 2>&1; then
        echo "$1: bytes to the device are left out: they need root and a loop device"
        return 1
    fi
    disk=$work/disk
    mkdir -p "$disk"
    truncate -s 4G "$work/disk.img"
    path=$(losetup --find --show --sector-size "${SECTOR:-512}" "$work/disk.img")
    device=${path#/dev/}
    # Lazy initialization would write in the background.
    mkfs.ext4 -q -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 "$path" || exit
    mount "$path" "$disk" || exit
    mounts+=("$disk")
    losetup --detach "$path" # takes effect at the unmount
}

wear_written() { # bytes, after everything that is still in the page cache
    sync -f "$disk"
    awk -v name="$device" '$3 == name {printf "%.0f\n", $10 * 512}' /proc/diskstats
}

wear_start() { # NAME BINARY: sets pid
    start "$1" "$2" "$disk/$1" "$port" "$peer" "$1=http://127.0.0.1:$peer"
}

wear_end() {
    end "$pid"
    umount "$disk"
    rm "$work/disk.img"
}

# wear_puts SECONDS RATE BYTES KEYS: makes evenly spaced puts. Sets `written` to
# the bytes that the device has got, and `syncs` to the log's syncs. On a busy
# machine more puts share a sync, and fewer bytes are written.
wear_puts() {
    local before
    syncs=$(fsyncs "127.0.0.1:$port")
    before=$(wear_written)
    taskset -c 1 "$BUILD/bench/large" "127.0.0.1:$port" "$pid" puts \
        $(($1 * $2)) "$3" "$4" 0 "$2" >/dev/null
    written=$(($(wear_written) - before))
    syncs=$(($(fsyncs "127.0.0.1:$port") - syncs))
}

# wear_restart NAME BINARY: kills the server, and measures the time until it
# answers a linearizable read at the same revision.
wear_restart() {
    local last began tries=0
    last=$(revision "127.0.0.1:$port")
    end "$pid"
    began=$(date +%s%N)
    wear_start "$1" "$2"
    until curl -sf --max-time 20 -d '{"key":"AA=="}' \
        "http://127.0.0.1:$port/v3/kv/range" | grep -q "\"revision\":\"$last\""; do
        if [ $((tries += 1)) -gt 3000 ]; then
            echo "bench: $1 does not return with revision $last" >&2
            exit 1
        fi
        sleep 0.01
    done
    figure_row "$1 restart after kill -9" $(($(date +%s%N) - began)) 1e9 s
}

wear() { # name binary
    local port peer disk device written syncs keepers=() lease
    local seconds=$((${MINUTES:-2} * 60))
    port=$(free_port) peer=$(free_port)
    wear_mount "$1" || return 0
    wear_start "$1" "$2"
    wait_healthy "127.0.0.1:$port"
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 100000 425 0 256 ordered
    settle
    wear_puts "$seconds" 1150 425 100000
    figure_row "$1 1150 puts a second over 100000 keys" "$written" $((seconds * 1000000)) MB/s
    figure_row "$1 syncs of the log during these puts" "$syncs" "$seconds" 'a second'
    wear_restart "$1" "$2"
    wear_end

    wear_mount "$1"
    wear_start "$1" "$2"
    wait_healthy "127.0.0.1:$port"
    for _ in $(seq 100); do # a lease is renewed after a third of its TTL
        lease=$(ctl "127.0.0.1:$port" lease grant 30 | awk '{print $2}')
        ctl "127.0.0.1:$port" put --lease "$lease" "lease/$lease" held >/dev/null
        "$BUILD/cofrectl" --endpoints "127.0.0.1:$port" lease keep-alive "$lease" >/dev/null &
        keepers+=($!)
        pids+=($!)
    done
    settle
    wear_puts "$seconds" 5 64 100
    ctl "127.0.0.1:$port" lease list | grep -x 'found 100 leases' >/dev/null
    figure_row "$1 100 leases and 5 puts a second" $((written * 60)) $((seconds * 1000000)) MB/min
    end "${keepers[@]}"
    wear_end
}
