# The calls of the API servers of a Kubernetes cluster with SCALE machines, at
# the rates in kubernetes.c, and the bytes that they cause on the device.
# shellcheck shell=bash disable=SC2154 # set by those who source it

# Bytes that the server's threads of this name have passed to write(2).
thread_written() { # NAME
    local task total=0
    for task in "/proc/$pid/task"/*; do
        [[ $(<"$task/comm") != "$1" ]] ||
            total=$((total + $(awk '/^wchar/ {print $2}' "$task/io")))
    done
    echo "$total"
}

# Prints the bytes of the device; then those of the log's thread, the log's frames, the
# store's thread and the store's file; then the log's syncs.
kubernetes_counters() {
    local metrics
    metrics=$(curl -s "http://127.0.0.1:$port/metrics")
    metric() { awk -v name="$1" '$1 == name {n = $2} END {printf "%.0f", n}' <<<"$metrics"; }
    echo "$(wear_written) $(thread_written wal) $(metric etcd_disk_wal_write_bytes_total)" \
        "$(thread_written store) $(metric cofre_store_file_bytes)" \
        "$(fsyncs "127.0.0.1:$port")"
}

# A sync writes the sector again in which the previous one has ended. What the file system
# adds is the rest, which includes those sectors for frames that pass the page cache.
kubernetes_causes() { # LABEL SECTOR-BYTES DEVICE LOG FRAMES STORE GROWTH SYNCS
    local again=$(($2 * $8)) mib=$((1 << 20))
    ((again < $4 - $5)) || again=$(($4 - $5))
    figure_row "$1: frames of the log" "$5" $mib MiB
    figure_row "$1: sectors written again" "$again" $mib MiB
    figure_row "$1: preallocation of the log" $(($4 - $5 - again)) $mib MiB
    figure_row "$1: new pages of the store" "$7" $mib MiB
    figure_row "$1: pages of the store written again" $(($6 - $7)) $mib MiB
    figure_row "$1: file system" $(($3 - $4 - $6)) $mib MiB
}

# kubernetes_on NAME BINARY LABEL: the data directory is in $disk, which is on $device.
kubernetes_on() {
    local port peer load before after i sector scale=${SCALE:-5000}
    port=$(free_port) peer=$(free_port)
    unpack_objects
    start "$1" "$2" "$disk/$1-kubernetes" "$port" "$peer" \
        "$1=http://127.0.0.1:$peer" --quota-backend-bytes $((32 << 30))
    wait_healthy "127.0.0.1:$port"
    BENCH_STOP=1 taskset -c 1 "$BUILD/bench/kubernetes" "127.0.0.1:$port" "$pid" "$scale" \
        "$((${MINUTES:-0} ? MINUTES * 60 : 30))" "$scale machines" >"$work/kubernetes" &
    load=$!
    pids+=("$load")
    while grep -qs '^State:.[RSD]' "/proc/$load/status"; do sleep 0.1; done
    settle
    read -ra before < <(kubernetes_counters)
    kill -CONT "$load"
    wait "$load"
    settle
    read -ra after < <(kubernetes_counters)
    for i in "${!after[@]}"; do after[i]=$((after[i] - before[i])); done
    echo
    sed "s/^/$1 $3: /" "$work/kubernetes"
    figure_row "$1 $3: bytes to the device" "${after[0]}" $((1 << 20)) MiB
    figure_row "$1 $3: syncs of the log" "${after[5]}" 1 syncs
    sector=$(lsblk -ndo PHY-SEC "/dev/$device" 2>/dev/null) || sector=4096
    [[ $1 == etcd ]] || kubernetes_causes "$1 $3" "$sector" "${after[@]}"
    end "$pid"
    rm -rf "${disk:?}/$1-kubernetes"
}

# On the disk of the temporary folder, whose counter includes all other programs.
kubernetes() { # name binary
    local disk=$work device
    device=$(stat -c '%Hd %Ld' "$work" |
        awk 'NR == 1 {major = $1; minor = $2} $1 == major && $2 == minor && NR > 1 {print $3}' - /proc/diskstats)
    if [[ -z $device ]]; then
        echo "$1: the Kubernetes is left out: TMPDIR must be on a block device"
        return
    fi
    kubernetes_on "$1" "$2" 'own disk'
}

# On a loop device with sectors of SECTOR bytes, and an ext4 with a journal.
kubernetes_loop() { # name binary
    local disk device
    wear_mount "$1" || return 0
    kubernetes_on "$1" "$2" 'loop device'
    umount "$disk"
    rm "$work/disk.img"
}
