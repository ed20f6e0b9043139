#!/bin/bash
# Builds the files of a guest, as DIR/root for gVisor, and as DIR/initrd for a virtual machine.
#   tests/hosts/image.sh HOST DIR
# BUILD, COFRE and COFRECTL must be set.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
host=$1 to=$2 root=$2/root

# Copies kernel modules and those that they need, numbered in the order in which they are loaded.
add_modules() { # NAME...
    local kernel=$BUILD/hosts/kernel file number=10
    modprobe --all --show-depends --config /dev/null --dirname "$kernel" \
        --set-version "$(ls "$kernel/lib/modules")" "$@" |
        awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
        while read -r file; do cp "$file" "$root/modules/$((number++))-${file##*/}"; done
}

# Adds the package, and an earlier version of it whose default settings have another comment.
add_packages() {
    local tree=$to/earlier
    DPKG_DEB_COMPRESSOR_LEVEL=0 "$here/../../deploy/release/package.sh" "$to" >/dev/null
    mv "$to"/cofre_*.deb "$root/opt/cofre.deb"
    dpkg-deb --raw-extract "$root/opt/cofre.deb" "$tree"
    sed -i 's/^Version: .*/&~earlier/' "$tree/DEBIAN/control"
    grep -rlZ '^#COFRE_HOSTS=' "$tree" | xargs -0 sed -i '1i # An earlier comment.'
    dpkg-deb -Znone --root-owner-group --build "$tree" "$root/opt/earlier.deb" >/dev/null
}

mkdir -p "$root"/{bin,debian,dev,etc,modules,opt,proc,run,sys,var/lib/cofre}
echo '127.0.0.1 localhost' >"$root/etc/hosts"
cp /bin/busybox "$root/bin"
for name in $(/bin/busybox --list | grep -vx busybox); do ln -s busybox "$root/bin/$name"; done
install "$here/guest/init.sh" "$root/init"
cp "$here"/guest/agent.{sh,service} "$BUILD/hosts/client" "$root/opt"
if [[ $host == systemd ]]; then
    add_packages
else
    cp "$COFRE" "$root/bin/cofre"
    cp "$COFRECTL" "$root/bin/cofrectl"
fi
if [[ $host != gvisor ]]; then
    add_modules virtio_pci virtio_blk "${host/systemd/ext4}"
    (cd "$root" && find . | cpio --quiet --create --format newc --owner 0:0) >"$to/initrd"
fi
