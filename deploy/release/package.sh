#!/bin/sh
# Builds a Debian package, an RPM for Fedora, RHEL and SUSE (if rpmbuild is installed), and a
# tarball for other systems:
#   deploy/release/package.sh [DIR] cofre_VERSION_ARCH.deb
#                                   cofre-VERSION-1.MACHINE.rpm
#                                   cofre-VERSION-linux-ARCH.tar.gz
# They are written to DIR (default: the build directory). BUILD and CROSS work as in make, and
# BUSYBOX as in install.sh. With CROSS, set HOST_BUILD to a native build, whose help output is used
# to generate the man pages. The packages are reproducible for a given commit.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=$(cd "${BUILD:-$here/build}" && pwd)
to=$(cd "${1:-$BUILD}" && pwd)
version=$(cat "$here/VERSION")
names=$("$here/deploy/release/machine.sh")
arch=${names% *} machine=${names#* }
BUSYBOX=${BUSYBOX:-${CROSS:+$BUILD/deps}/bin/busybox}
export BUSYBOX
SOURCE_DATE_EPOCH=$("$here/deploy/release/epoch.sh")
export SOURCE_DATE_EPOCH
[ -z "${CROSS:-}" ] || : "${HOST_BUILD:?must be set to a build directory with binaries for this machine}"
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
BUILD=${HOST_BUILD:-$BUILD} "$here/deploy/release/manuals.sh" "$work/share"
"$here/deploy/release/origin.sh" "$BUSYBOX" >"$work/busybox"
busybox=$(sed -n '1s/.* //p' "$work/busybox")
"$here/deploy/release/notices.sh" --programs "$BUILD" "$BUSYBOX" >"$work/copyright"

service() { # ROOT PREFIX
    units=$1$2/lib
    mkdir -p "$units/systemd/system" "$units/sysusers.d" "$units/tmpfiles.d"
    for unit in cofre.service cofre-backup.service; do
        sed "s,@PREFIX@,$2," "$here/deploy/systemd/$unit" >"$units/systemd/system/$unit"
    done
    cp "$here/deploy/systemd/sysusers.conf" "$units/sysusers.d/cofre.conf"
    cp "$here/deploy/systemd/tmpfiles.conf" "$units/tmpfiles.d/cofre.conf"
    mkdir -p "$1$2/share/doc/cofre"
    cp -R "$work/share/." "$1$2/share/"
    cp "$work/copyright" "$1$2/share/doc/cofre/copyright"
}

# Writes the files that both packages install.
tree() { # ROOT
    "$here/deploy/release/install.sh" "$1" /usr
    service "$1" /usr
}

debian() {
    root=$work/deb
    tree "$root"
    # Debian's zsh searches this directory.
    mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
    mkdir "$root/DEBIAN"
    # The postinst script copies it. For an edited conffile, dpkg would stop an upgrade and ask.
    install -D -m 644 "$here/deploy/systemd/default" "$root/usr/share/cofre/default"
    # The sum of the file sizes does not depend on this machine's file system.
    size=$(find "$root" -type f -printf '%s\n' |
        awk '{ kib += int(($1 + 1023) / 1024) } END { print kib }')
    sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@SIZE@/$size/; s/@BUSYBOX@/$busybox/" \
        "$here/deploy/release/debian/control" >"$root/DEBIAN/control"
    for script in postinst prerm postrm; do
        install "$here/deploy/release/debian/$script" "$root/DEBIAN/$script"
    done
    dpkg-deb --root-owner-group --build "$root" "$to/cofre_${version}_$arch.deb"
}

# Gzip is the compression that the oldest supported systems can unpack. The other settings
# prevent rpmbuild from modifying the programs and from recording properties of this machine.
redhat() {
    command -v rpmbuild >/dev/null || {
        echo "package: skipping the RPM because rpmbuild is not installed" >&2
        return 0
    }
    tree "$work/rpm"
    # The file may contain the password of the root user.
    install -D -m 600 "$here/deploy/systemd/default" "$work/rpm/etc/default/cofre"
    rpmbuild --quiet -bb --target "$machine-linux" \
        -D "version $version" -D "tree $work/rpm" -D "_topdir $work/rpmbuild" \
        -D "_rpmdir $to" -D "_rpmfilename %{name}-%{version}-%{release}.%{arch}.rpm" \
        -D "_binary_payload w9.gzdio" -D "__os_install_post %{nil}" \
        -D "debug_package %{nil}" -D "_build_id_links none" \
        -D "_buildhost localhost" -D "use_source_date_epoch_as_buildtime 1" \
        -D "clamp_mtime_to_source_date_epoch 1" "$here/deploy/release/rpm/cofre.spec"
    echo "package: $to/cofre-$version-1.$machine.rpm"
}

archive() {
    root=$work/tar prefix=/usr/local
    "$here/deploy/release/install.sh" "$root" "$prefix"
    service "$root" "$prefix"
    cp "$here/deploy/systemd/default" "$root$prefix/share/doc/cofre/default"
    name=cofre-$version-linux-$arch
    mv "$root$prefix" "$work/$name"
    tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner \
        --mtime="@$SOURCE_DATE_EPOCH" -c "$name" | gzip -n9 >"$to/$name.tar.gz"
    echo "package: $to/$name.tar.gz"
}

debian
redhat
archive
