#!/usr/bin/env bats
# The Debian package and its hardened unit, on a system that has booted systemd.
load machine

start_service() { # PACKAGE
    guest dpkg -i "/opt/$1.deb"
    guest systemctl enable --now cofre
    wait_for 60 guest client health
}

main_pid() { guest systemctl show --property MainPID --value cofre; }

has_restarted() { # OLD_PID
    [ "$(main_pid)" != "$1" ] && guest client health
}

@test "the service serves under its system call filter, and restarts after kill -9" {
    start_service cofre
    pid=$(main_pid)
    guest "grep -x 'Seccomp:.2' /proc/$pid/status"
    wait_for 60 guest cofrectl put color blue
    start_writer 3000
    guest systemctl kill --signal KILL cofre
    count=$(guest acknowledged)
    wait_for 60 has_restarted "$pid"
    wait_for 60 prints blue cofrectl get color --print-value-only
    guest client check 0 "$count" 3000
}

@test "after a full disk, the service recovers by itself when there is space" {
    start_service cofre
    pid=$(main_pid)
    write_keys 0 20 200000
    guest disk_fill
    guest write_until_failure 20 200000
    count=$((20 + $(guest acknowledged)))
    wait_for 60 guest "journalctl -u cofre | grep -i 'no space left'"
    guest disk_free
    wait_for 60 has_restarted "$pid"
    # A process that started while the disk was full may exit once more.
    wait_for 60 write_keys "$count" 5 200000
    guest client check 0 $((count + 5)) 200000
}

# dpkg fails if it has a question, because its input is empty.
@test "an upgrade and a reinstallation ask nothing, and keep the settings and the keys" {
    start_service earlier
    write_keys 0 20 3000
    guest 'echo ETCD_MAX_TXN_OPS=200 >>/etc/default/cofre'
    for _ in upgrade reinstallation; do
        pid=$(main_pid)
        guest dpkg -i /opt/cofre.deb
        wait_for 60 has_restarted "$pid"
        guest "grep -zx ETCD_MAX_TXN_OPS=200 /proc/$(main_pid)/environ >/dev/null"
        guest client check 0 20 3000
    done
}
