#!/usr/bin/env bats
# The packages and the archive, as services of a real systemd. Each host is this
# machine's root file system under an overlay, booted in a namespace; for the rpm it has
# a package database without any system in it.
load ../helper
load ../hosts
load ../machines

NET=10.97.61

setup_file() {
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/hosts.XXXXXX")
    TAG=boot-${DIR##*.}
    export DIR TAG
    need_namespaces
    command -v systemd-nspawn >/dev/null || skip "no systemd-nspawn here"
    mkdir "$DIR/overlays"
    mount -t tmpfs overlays "$DIR/overlays"
    once package make_here package
    hub_start
    local i
    for i in 1 2 3; do
        host_start "$i"
        boot "$i"
    done
}

teardown_file() {
    local pid
    for pid in "$DIR"/*.pid; do
        # Without its first process, a container ends, and systemd-nspawn with it.
        [ ! -e "$pid" ] || pkill -9 -P "$(<"$pid")" || true
    done
    for i in 1 2 3; do
        wait_for 10 umount "$DIR/overlays/$i/root" || true
    done
    umount "$DIR"/overlays/{slim,uutils,earlier}/root 2>/dev/null || true
    wait_for 10 umount "$DIR/overlays" || true
    remove_cgroups
    hosts_stop
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || {
        for i in 1 2 3; do
            inside "$i" journalctl --no-pager -n 12 -u cofre | cut -c1-250 || true
        done
    }
}

install_archive() { # NUMBER
    inside "$1" mkdir -p /usr/local
    inside "$1" tar -C /usr/local --strip-components=1 -xz \
        <"$(echo "$BUILD"/cofre-*.tar.gz)"
    inside "$1" systemd-sysusers
    inside "$1" systemd-tmpfiles --create cofre.conf
    inside "$1" systemctl daemon-reload
}

main_process() { # NUMBER
    inside "$1" systemctl show -P MainPID cofre
}

value() { # NUMBER KEY VALUE: by the node alone
    is "$3" "$(inside "$1" cofrectl get "$2" --consistency=s --print-value-only)"
}

voters() { # COUNT
    local all
    all=$(inside 1 cofrectl member list) || return 1
    is "$1" "$(grep -c "started.*, false" <<<"$all")"
}

remove_all() { # NUMBER
    inside "$1" dpkg --purge cofre
    inside "$1" rm -rf /var/lib/cofre/data
}

has_another_process() { # NUMBER PROCESS
    local now
    now=$(main_process "$1")
    [ "$now" != 0 ] && [ "$now" != "$2" ]
}

# bats test_tags=safety
@test "one host: install, put, kill, upgrade, remove" {
    install_package 1
    inside 1 systemctl enable --now cofre
    is OK "$(inside 1 cofrectl put greeting hello)"
    is cofre "$(inside 1 stat -c %U /var/lib/cofre/data)"
    # The highest exposure allowed, of 100; more is worse.
    inside 1 systemd-analyze security --no-pager --threshold=25 cofre >/dev/null
    inside 1 kill -9 "$(main_process 1)"
    wait_for 30 value 1 greeting hello
    local before
    before=$(main_process 1)
    install_package 1
    wait_for 30 has_another_process 1 "$before"
    wait_for 30 value 1 greeting hello
    inside 1 dpkg --purge cofre
    run inside 1 systemctl is-active cofre
    [ "$status" != 0 ]
    inside 1 test -d /var/lib/cofre/data/member
    inside 1 rm -r /var/lib/cofre/data
}

@test "the package in an image without systemd" {
    local at=$DIR/overlays/slim
    mkdir -p "$at"/{changes,work,root}
    mount -t overlay "$TAG-slim" "$at/root" -o "lowerdir=/,upperdir=$at/changes,workdir=$at/work"
    find "$at/root/usr/bin" "$at/root/bin/" -name 'system*' -delete
    cp "$BUILD"/cofre_*.deb "$at/root/opt/cofre.deb"
    chroot "$at/root" dpkg -i /opt/cofre.deb
    is "cofre 700" "$(chroot "$at/root" stat -c '%U %a' /var/lib/cofre)"
    has "$(chroot "$at/root" cofrectl version)" "cofrectl version"

    # An older package has other comments in the settings, and lists them as a conffile.
    chroot "$at/root" dpkg --purge cofre
    [ ! -e "$at/root/etc/default/cofre" ]
    dpkg-deb -R "$at/root/opt/cofre.deb" "$at/old"
    install -D -m 600 <(echo '# Older') "$at/old/etc/default/cofre"
    echo /etc/default/cofre >"$at/old/DEBIAN/conffiles"
    dpkg-deb -Znone -b "$at/old" "$at/root/opt/old.deb"
    chroot "$at/root" dpkg -i /opt/old.deb
    echo COFRE_HOSTS=192.0.2.1 >>"$at/root/etc/default/cofre"
    chroot "$at/root" dpkg -i /opt/cofre.deb </dev/null
    grep -x COFRE_HOSTS=192.0.2.1 "$at/root/etc/default/cofre"
}

# Makes $at/root a copy of this machine, with a host's files from `cofrectl init` and a Docker that
# does nothing.
prepare_compose_host() {
    mkdir -p "$at"/{changes,work,root}
    mount -t overlay "$TAG-${at##*/}" "$at/root" -o "lowerdir=/,upperdir=$at/changes,workdir=$at/work"
    rm -rf "$at/root"/{etc,var/lib}/cofre "$at/root/var/lib/etcd"
    mkdir "$at/root/opt/bin"
    ln -s /bin/true "$at/root/opt/bin/docker"
    (cd "$at/root/opt" && "$COFRECTL" init 192.0.2.1)
}

# bats test_tags=safety
@test "a first installation does not take the place of an earlier node" {
    local at=$DIR/overlays/earlier data
    prepare_compose_host
    install_beside() { # PORT: of another program
        unshare -nm python3 -c 'import os, socket, subprocess, sys
listener = socket.create_server(("", int(sys.argv[2])))
os.chroot(sys.argv[1])
sys.exit(subprocess.call("mount -t proc none /proc && PATH=/opt/bin:$PATH "
                         "sh /opt/cofre-cluster/192.0.2.1/manage install compose", shell=True))' "$at/root" "$1"
    }
    for data in /var/lib/cofre{,/data,/n1.etcd} /var/lib/etcd{,/default}; do
        mkdir -p "$at/root$data/member"
        run ! install_beside 2378
        has "$output" "$data belongs to an earlier installation"
        rmdir "$at/root$data/member"
    done
    run ! install_beside 2379
    has "$output" "another program listens on port 2379"
    [ ! -e "$at/root/etc/cofre" ]
    install_beside 2378
    install_beside 2379
}

@test "a host for Compose is installed with the Rust coreutils" {
    local at=$DIR/overlays/uutils name
    command -v coreutils >/dev/null || skip "no rust-coreutils here"
    prepare_compose_host
    for name in install chown chgrp chmod mkdir mv ln; do
        ln -s "$(command -v coreutils)" "$at/root/opt/bin/$name"
    done
    PATH=/opt/bin:$PATH chroot "$at/root" sh /opt/cofre-cluster/192.0.2.1/manage install compose
    is "0:10001 10001:0" "$(stat -c %u:%g "$at/root"/{etc/cofre/node.key,var/lib/cofre} | xargs)"
}

# bats test_tags=access
@test "an upgrade restarts a node that waits, and the policy may forbid it" {
    local before
    install_package 1
    is 600 "$(inside 1 stat -c %a /etc/default/cofre)"
    inside 1 chmod 644 /etc/default/cofre
    inside 1 sh -c "echo COFRE_HOSTS=$NET.1,$NET.2,$NET.3 >>/etc/default/cofre"
    inside 1 systemctl enable --now --no-block cofre
    wait_for 20 has_another_process 1 0
    before=$(main_process 1)
    # The node ignores this signal, so it is slow to stop.
    inside 1 mkdir -p /run/systemd/system/cofre.service.d
    printf '[Service]\nKillSignal=SIGWINCH\nTimeoutStopSec=8\n' |
        inside 1 tee /run/systemd/system/cofre.service.d/slow.conf
    inside 1 timeout 300 dpkg -i /opt/cofre.deb
    [ "$(main_process 1)" != "$before" ]
    inside 1 rm -r /run/systemd/system/cofre.service.d
    wait_for 40 has_another_process 1 "$before"
    is 600 "$(inside 1 stat -c %a /etc/default/cofre)"
    before=$(main_process 1)
    inside 1 sh -c 'printf "#!/bin/sh\nexit 101\n" >/usr/sbin/policy-rc.d'
    inside 1 chmod 755 /usr/sbin/policy-rc.d
    install_package 1
    is "" "$(inside 1 systemctl list-jobs --no-legend cofre | grep restart || true)"
    is "$before" "$(main_process 1)"
    inside 1 rm /usr/sbin/policy-rc.d
    remove_all 1
}

says() { # NUMBER TEXT: in the log of the service
    inside "$1" journalctl --no-pager -u cofre | grep -F "$2"
}

@test "a backup in /tmp is restored; an unreadable one is reported" {
    local open=/tmp closed=/root
    install_package 1
    inside 1 systemctl enable --now cofre
    inside 1 cofrectl put kept yes
    inside 1 cofrectl snapshot save "$open/kept.db"
    inside 1 cp "$open/kept.db" "$closed/kept.db"
    inside 1 systemctl stop cofre
    inside 1 rm -r /var/lib/cofre/data
    inside 1 sh -c "echo COFRE_RESTORE=$closed/kept.db >>/etc/default/cofre"
    inside 1 systemctl start --no-block cofre
    wait_for 40 says 1 "$closed/kept.db: Permission denied"
    inside 1 systemctl stop cofre
    inside 1 chmod 644 "$open/kept.db"
    inside 1 sh -c "echo COFRE_RESTORE=$open/kept.db >>/etc/default/cofre"
    inside 1 systemctl start cofre
    wait_for 30 value 1 kept yes
    remove_all 1
}

is_backed_up() { # KEY TEXT
    inside 1 cofrectl backup fetch /var/lib/cofre/backups /opt/state --identity "$1" || return 1
    inside 1 grep -q "$2" /opt/state
}

# bats test_tags=safety
@test "all data are lost twice: the encrypted backups of cofre-backup restore them" {
    local round key=/var/lib/cofre/backup.key
    install_package 1
    inside 1 sh -c "printf '%s\n' BACKUP_ENCRYPT_TO=\$(cofrectl backup keygen $key) \
        BACKUP_COMPRESS=true >/etc/default/cofre && chown cofre $key"
    inside 1 systemctl enable --now cofre cofre-backup
    inside 1 sh -c "printf '%s\n' COFRE_RESTORE=/var/lib/cofre/backups \
        COFRE_RESTORE_IDENTITY=$key >>/etc/default/cofre"
    for round in 1 2; do
        inside 1 cofrectl put "round/$round" "written-$round"
        wait_for 60 is_backed_up "$key" "written-$round"
        inside 1 systemctl stop cofre
        inside 1 rm -r /var/lib/cofre/data
        inside 1 systemctl start cofre
        wait_for 30 value 1 "round/$round" "written-$round"
    done
    value 1 round/1 written-1
    says 1 "restored revision" | grep -E 'revision [0-9]{10,} \(20'
    remove_all 1
    run ! inside 1 systemctl is-active cofre-backup
}

@test "the rpm: install, upgrade, remove" {
    local before
    command -v rpm >/dev/null || skip "no rpm here"
    [ -n "$(ls "$BUILD"/cofre-*.rpm)" ]
    is "/bin/sh systemd" "$(rpm -qp --requires "$BUILD"/cofre-*.rpm |
        grep -v '^rpmlib' | sort -u | xargs)"
    cp "$BUILD"/cofre-*.rpm "$DIR/overlays/1/root/opt/cofre.rpm"
    inside 1 rpm -i --nodeps /opt/cofre.rpm
    is 600 "$(inside 1 stat -c %a /etc/default/cofre)"
    inside 1 systemctl enable --now cofre
    is OK "$(inside 1 cofrectl put greeting hello)"
    before=$(main_process 1)
    inside 1 sh -c "echo ETCD_LOG_LEVEL=debug >>/etc/default/cofre"
    inside 1 rpm -U --force --nodeps /opt/cofre.rpm
    wait_for 40 has_another_process 1 "$before"
    wait_for 30 value 1 greeting hello
    inside 1 grep -q debug /etc/default/cofre
    inside 1 rpm -e cofre
    run inside 1 systemctl is-active cofre
    [ "$status" != 0 ]
    inside 1 test ! -e /usr/bin/cofre
    inside 1 test -d /var/lib/cofre/data/member
    inside 1 rm -r /var/lib/cofre/data
    inside 1 rm -f /etc/default/cofre /etc/default/cofre.rpmsave
}

# bats test_tags=safety
@test "three hosts with one list; the last one without Debian's package" {
    install_package 1
    install_package 2
    install_archive 3
    local i
    for i in 1 2 3; do
        inside "$i" sh -c "echo COFRE_HOSTS=$NET.1,$NET.2,$NET.3 >>/etc/default/cofre"
        inside "$i" systemctl enable --now --no-block cofre
    done
    wait_for 60 voters 3
    is OK "$(inside 1 cofrectl put greeting again)"
    wait_for 10 value 3 greeting again
}

# bats test_tags=safety
@test "an upgrade does not wait for a majority" {
    inside 2 systemctl stop cofre
    inside 3 systemctl stop cofre
    inside 1 timeout 300 dpkg -i /opt/cofre.deb
    is "install ok installed" \
        "$(inside 1 dpkg-query -W -f '${Status}' cofre)"
    inside 2 systemctl start cofre
    inside 3 systemctl start cofre
    wait_for 60 voters 3
    wait_for 30 value 1 greeting again
}

# bats test_tags=safety
@test "a host that has lost its disk is replaced; one leaves permanently" {
    inside 2 systemctl stop cofre
    inside 2 rm -r /var/lib/cofre/data
    inside 2 systemctl start cofre
    wait_for 60 value 2 greeting again
    wait_for 60 voters 3
    has "$(inside 3 cofre-leave)" "has left the cluster"
    wait_for 10 voters 2
    inside 3 systemctl restart --no-block cofre
    wait_for 10 eval 'inside 3 journalctl -u cofre | grep -q "disable this service"'
    is OK "$(inside 1 cofrectl put greeting "from two")"
    has "$(inside 2 cofre-recover 2>&1 || true)" "there is nothing to recover"
}

# bats test_tags=safety
@test "an invalid setting results in one line in the journal" {
    inside 3 systemctl disable --now cofre
    inside 3 rm -r /var/lib/cofre/data
    inside 3 sh -c "echo COFRE_HOSTS=$NET.1,$NET.2 >>/etc/default/cofre"
    inside 3 systemctl start --no-block cofre
    wait_for 20 eval 'inside 3 journalctl -u cofre | grep -q "cofre-start: COFRE_HOSTS"'
    inside 3 test ! -e /var/lib/cofre/data
}
