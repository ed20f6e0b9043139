# shellcheck shell=dash
# Runs each line of its input as a command, and responds with the output and a line "@status N".
# The first response says that the guest has booted. The commands may use the functions below.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/opt
DISK=/var/lib/cofre GROUP=/sys/fs/cgroup/node

# Starts a node with an empty log, in its own cgroup if the guest has cgroups.
node_start() {
    rm -f /run/node.status
    : >/run/node.log
    (
        sh -c '[ ! -d "$0" ] || echo $$ >"$0/cgroup.procs" && exec "$@"' "$GROUP" \
            cofre --data-dir "$DISK/data" >>/run/node.log 2>&1 &
        echo $! >/run/node.pid
        wait $!
        echo $? >/run/node.ending
        mv /run/node.ending /run/node.status
    ) &
}
node_signal() { kill "-$1" "$(cat /run/node.pid)"; }
node_state() { # prints "running", or the exit status
    cat /run/node.status 2>/dev/null || echo running
}
node_has_exited() { [ -e /run/node.status ]; }
node_heap_kib() { awk '$1 == "RssAnon:" { print $2 }' "/proc/$(cat /run/node.pid)/status"; }

limit_memory() { echo "${1}M" >"$GROUP/memory.max"; } # MIB

write_until_failure() { # FIRST BYTES
    ! client write "$1" 100000 "$2" >/run/acknowledged
}
acknowledged() { awk 'END { print NR }' /run/acknowledged; }

watchers_start() { # COUNT
    client watch "$1" >/run/watchers 2>&1 &
}

# btrfs finds more space after each sync, and keeps small files in its metadata.
disk_fill() {
    local free_kib block
    sync
    free_kib=$(df -Pk "$DISK" | awk 'END { print $4 }')
    [ "$free_kib" -lt 8192 ] || fallocate -l $((free_kib - 4096))K "$(mktemp "$DISK/filler.XXXXXX")"
    for block in 1M 4k 4k; do
        dd if=/dev/zero of="$(mktemp "$DISK/filler.XXXXXX")" bs=$block
        sync
    done 2>/dev/null
}
disk_free() { rm "$DISK"/filler.* && sync; }

echo "@status 0"
while read -r command; do
    # A background job keeps its output file, so each command gets a new one.
    rm -f /run/output
    (eval "$command") </dev/null >/run/output 2>&1
    status=$?
    awk 1 /run/output
    echo "@status $status"
done
