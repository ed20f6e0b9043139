#!/bin/busybox sh
# shellcheck shell=dash
# The first process of a virtual machine. It mounts the data disk, and then runs the agent on the
# second serial port. If there is a second disk, it boots systemd from that one instead.
set -e
export PATH=/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
for module in /modules/*; do insmod "$module"; done
echo always >/sys/kernel/mm/transparent_hugepage/enabled
stty -F /dev/ttyS1 raw -echo

if [ -b /dev/vdb ]; then
    mount -t ext4 /dev/vdb /debian
    mkdir -p /debian/var/lib/cofre
    mount /dev/vda /debian/var/lib/cofre
    cp -R /opt /debian
    cp /etc/hosts /debian/etc
    cp /opt/agent.service /debian/etc/systemd/system
    exec switch_root /debian /lib/systemd/systemd --unit=agent.service
fi

mount /dev/vda /var/lib/cofre
mount -t cgroup2 cgroup2 /sys/fs/cgroup
echo +memory >/sys/fs/cgroup/cgroup.subtree_control
mkdir /sys/fs/cgroup/node
ip link set lo up
exec sh /opt/agent.sh </dev/ttyS1 >/dev/ttyS1
