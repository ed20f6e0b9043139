#!/bin/sh
# Creates the image's root file system from built binaries.
#   deploy/release/rootfs.sh DIR DIR/root: root's files
#                                DIR/data/lib, DIR/data/top: directories owned by
#                                the image's user under /var/lib and /
# BUILD is the build directory. Set COFRE, COFRECTL or BUSYBOX to use other binaries.
set -eu

out=${1:?usage: deploy/release/rootfs.sh DIR}
here=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$here/build}
COFRE=${COFRE:-$BUILD/cofre}
COFRECTL=${COFRECTL:-$BUILD/cofrectl}
BUSYBOX=${BUSYBOX:-/bin/busybox}

for file in "$COFRE" "$COFRECTL" "$BUSYBOX"; do
    [ -f "$file" ] || {
        echo "rootfs: $file is missing: run make first" >&2
        exit 1
    }
done

rm -rf "$out/root" "$out/data"
mkdir -p "$out/root" "$out/data/lib/cofre" "$out/data/lib/etcd" \
    "$out/data/top/etcd-data" "$out/data/top/backups" \
    "$out/data/top/witness"
mkdir -p "$out/root/usr/share/doc/cofre"
"$here/deploy/release/notices.sh" --programs "$BUILD" "$BUSYBOX" \
    /usr/share/ca-certificates/mozilla >"$out/root/usr/share/doc/cofre/copyright"
cd "$out/root"
mkdir -p bin etc/ssl/certs tmp usr/bin usr/lib/ssl usr/local/bin var/lib
chmod 1777 tmp
# Writable for any --user and for root without capabilities. The sticky bit protects the files
# of each user.
chmod 1777 "$out"/data/*/*

COFRE=$COFRE COFRECTL=$COFRECTL KIT_SHELL=/bin/sh \
    "$here/deploy/release/install.sh" "$PWD" /usr/local
if [ -n "${COFREUTL:-}" ]; then
    install "$COFREUTL" usr/local/bin/etcdutl
else
    ln -s cofrectl usr/local/bin/etcdutl
fi
for part in run pod stop users; do # scripts that only containers need
    install "$here/deploy/init/$part.sh" "usr/local/bin/cofre-$part"
done
install "$here/deploy/init/curl.sh" usr/local/bin/curl
install -m 644 "$here/deploy/init/root.yaml" usr/local/lib/cofre/
ln -s cofre usr/local/bin/etcd
ln -s cofrectl usr/local/bin/etcdctl
# In etcd's images the working directory is /, and scripts expect the result of `etcdctl snapshot
# restore` there. In this image the working directory is on the volume, so / has a link.
ln -s var/lib/cofre/default.etcd default.etcd

# The paths that Compose files and probes written for the Bitnami image call.
mkdir -p opt/bitnami/etcd/bin opt/bitnami/scripts/etcd
install "$here"/deploy/bitnami/entrypoint.sh "$here"/deploy/bitnami/healthcheck.sh \
    opt/bitnami/scripts/etcd/
install "$here/deploy/bitnami/bash.sh" bin/bash
ln -s entrypoint.sh opt/bitnami/scripts/etcd/setup.sh
ln -s /usr/local/bin/cofre-run opt/bitnami/scripts/etcd/run.sh
ln -s /usr/local/bin/cofre-run opt/bitnami/etcd/bin/etcd
ln -s /usr/local/bin/etcdctl /usr/local/bin/etcdutl opt/bitnami/etcd/bin/

# BusyBox provides the shell for the start scripts. The shell finds its applets without these links,
# which exist for `docker exec`.
cp "$BUSYBOX" bin/busybox
chmod 755 bin/busybox
for tool in sh cat cp date df du env grep head hostname id ip ls mkdir mv \
    nc nslookup ps rm sed sleep sort stat tail tar tee test touch tr true \
    false uname vi wc wget xargs; do
    ln -s busybox "bin/$tool"
done
ln -s ../../bin/busybox usr/bin/env

cat >etc/passwd <<'PASSWD'
root:x:0:0:root:/:/bin/sh
cofre:x:10001:10001:cofre:/var/lib/cofre:/bin/sh
nobody:x:65534:65534:nobody:/:/bin/false
PASSWD
cat >etc/group <<'GROUP'
root:x:0:
cofre:x:10001:
nogroup:x:65534:
GROUP
# Static binaries can resolve names only through files and DNS.
echo 'hosts: files dns' >etc/nsswitch.conf

# The CA certificates of Debian's package, without those that were added on this host. A bind
# mount on /etc/ssl/certs replaces them.
cat /usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
ln -s ../../../etc/ssl/certs usr/lib/ssl/certs
ln -s ../../../etc/ssl/certs/ca-certificates.crt usr/lib/ssl/cert.pem
