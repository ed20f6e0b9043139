# Boots systemd on the hosts of hosts.bash. Each has this machine's root file system under an overlay
# in $DIR/overlays.

# Without systemd, the services of all hosts would have the same control groups, and
# each host would manage those of the others.
move_to_own_cgroup() { # NAME
    local tree
    for tree in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
        if [ -w "$tree/cgroup.procs" ]; then
            mkdir -p "$tree/$1"
            echo "$BASHPID" >"$tree/$1/cgroup.procs"
        fi
    done
}

remove_cgroups() {
    find /sys/fs/cgroup -depth -type d -path "*/$TAG-[0-9]*" -exec rmdir {} + \
        2>/dev/null || true
}

boot() { # NUMBER
    local at=$DIR/overlays/$1
    mkdir -p "$at"/{changes,work,root}
    mount -t overlay "$TAG-$1" "$at/root" \
        -o "lowerdir=/,upperdir=$at/changes,workdir=$at/work"
    # Images for containers have a policy that forbids every restart.
    rm -f "$at/root/etc/machine-id" "$at/root/usr/sbin/policy-rc.d"
    # Indexing this machine's manual pages would take most of the time of each installation.
    rm -f "$at/root/var/lib/man-db/auto-update"
    (
        move_to_own_cgroup "$TAG-$1"
        exec systemd-nspawn -D "$at/root" --boot --machine="$TAG-$1" \
            --register=no --keep-unit \
            --network-namespace-path="/run/netns/$TAG-$1" -- \
            systemd.unit=sysinit.target >"$DIR/$1.log" 2>&1 3>&- </dev/null
    ) &
    echo $! >"$DIR/$1.pid"
    wait_for 60 inside "$1" systemctl is-active sysinit.target
}

# Boots a Docker engine instead of systemd, with the plug-in $DIR/compose and the image cofre-e2e:$TAG.
# Only /etc, /run, /var/lib and /usr/local/lib are private. Published ports need `bridge`.
boot_docker() { # NUMBER [bridge]
    local at=$DIR/overlays/$1 network='--bridge=none --iptables=false'
    [ -z "${2:-}" ] || network=
    mkdir -p "$at"/{changes,work}
    # shellcheck disable=SC2016 # the inner shell expands them
    nsenter --net="/run/netns/$TAG-$1" unshare --mount --pid --fork --mount-proc sh -ec '
        mount -t overlay etc /etc -o "lowerdir=/etc,upperdir=$0/changes,workdir=$0/work"
        for private in /var/lib /run /usr/local/lib; do mount -t tmpfs private "$private"; done
        mkdir -p /usr/local/lib/docker/cli-plugins
        ln -s "$DIR/compose" /usr/local/lib/docker/cli-plugins/docker-compose
        rm -rf /etc/docker /etc/cofre
        dockerd $2 --storage-driver=vfs --exec-opt native.cgroupdriver=cgroupfs \
            --cgroup-parent="/$1" &
        wait' "$at" "$TAG-$1" "$network" >"$DIR/$1.log" 2>&1 3>&- </dev/null &
    echo $! >"$DIR/$1.pid"
    wait_for 60 inside "$1" docker version
    docker save "cofre-e2e:$TAG" | inside "$1" docker load
}

inside() { # NUMBER WORD...
    local init
    init=$(pgrep -P "$(<"$DIR/$1.pid")") || return 1
    timeout 300 nsenter -t "$init" -a env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin \
        HOME=/root "${@:2}"
}

# Installing the same package again counts as an upgrade.
install_package() { # NUMBER
    mkdir -p "$DIR/overlays/$1/root/opt"
    cp "$BUILD"/cofre_*.deb "$DIR/overlays/$1/root/opt/cofre.deb"
    inside "$1" dpkg -i /opt/cofre.deb
}
