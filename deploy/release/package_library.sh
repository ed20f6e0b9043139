#!/bin/sh
# Builds the client library packages:
#   deploy/release/package_library.sh [DIR]
#       libcofre0_VERSION_ARCH.deb, cofre-dev_VERSION_ARCH.deb, python3-cofre_VERSION_all.deb
#       cofre-VERSION-py3-none-manylinux_GLIBC_MACHINE.whl
# They are written to DIR (default: the build directory). BUILD and CROSS work as in make. The
# packages are reproducible for a given commit.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=$(cd "${BUILD:-$here/build}" && pwd)
to=$(cd "${1:-$BUILD}" && pwd)
version=$(cat "$here/VERSION")
names=$("$here/deploy/release/machine.sh")
arch=${names% *} machine=${names#* }
tools=${CROSS:+$CROSS-}
SOURCE_DATE_EPOCH=$("$here/deploy/release/epoch.sh")
export SOURCE_DATE_EPOCH
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints the oldest version of the C library that has all functions which this library calls.
needs_libc() { # LIBRARY
    "${tools}objdump" -T "$1" | sed -n 's/.*GLIBC_\([0-9.]*\).*/\1/p' | sort -Vu |
        tail -n 1
}

finish() { # PACKAGE ARCHITECTURE SECTION DEPENDS SUMMARY TEXT
    root=$work/$1
    mkdir -p "$root/DEBIAN" "$root/usr/share/doc/$1"
    cp "$work/copyright" "$root/usr/share/doc/$1/copyright"
    size=$(find "$root" -type f -printf '%s\n' |
        awk '{ kib += int(($1 + 1023) / 1024) } END { print kib }')
    cat >"$root/DEBIAN/control" <<CONTROL
Package: $1
Version: $version
Architecture: $2
Maintainer: cofre
Installed-Size: $size
Depends: $4
Section: $3
Priority: optional
Description: $5
 $6
CONTROL
    dpkg-deb --root-owner-group --build "$root" "$to/$1_${version}_$2.deb"
}

shared() {
    lib=$work/libcofre0
    mkdir -p "$lib/usr/lib" "$lib/DEBIAN"
    install -m 644 "$BUILD/libcofre.so.0" "$lib/usr/lib"
    echo "activate-noawait ldconfig" >"$lib/DEBIAN/triggers"
    echo "libcofre 0 libcofre0 (>= $version)" >"$lib/DEBIAN/shlibs"
    finish libcofre0 "$arch" libs \
        "libc6 (>= $(needs_libc "$BUILD/libcofre.so.0")), libssl3 | libssl3t64" \
        "client library for cofre and etcd" \
        "Provides requests, watches, leases and locks for C programs, with or without an event loop."
}

development() {
    dev=$work/cofre-dev/usr
    mkdir -p "$dev/include" "$dev/lib/pkgconfig" "$dev/share"
    install -m 644 "$here"/client/include/*.h "$dev/include"
    "${tools}strip" --strip-debug -o "$dev/lib/libcofre.a" "$BUILD/libcofre.a"
    ln -s libcofre.so.0 "$dev/lib/libcofre.so"
    sed "s,@PREFIX@,/usr,; s,@LIBDIR@,\${prefix}/lib,; s,@PRIVATE@,,; s,@VERSION@,$version,; s,@RPATH@,," \
        "$here/client/cofre.pc.in" >"$dev/lib/pkgconfig/cofre.pc"
    "$here/deploy/release/manuals_library.sh" "$dev/share/man/man3"
    finish cofre-dev "$arch" libdevel \
        "libcofre0 (= $version), libc6-dev, libssl-dev, libprotobuf-c-dev" \
        "client library for cofre and etcd: development files" \
        "Contains the headers, man pages, static library and pkg-config file."
}

python_files() { # DIR
    mkdir -p "$1"
    install -m 644 "$here"/client/python/cofre/*.py "$here/client/python/cofre/py.typed" "$1"
}

# Builds the Debian Python package, which depends on libcofre0.
python_debian() {
    python_files "$work/python3-cofre/usr/lib/python3/dist-packages/cofre"
    finish python3-cofre all python "python3 (>= 3.9), libcofre0 (>= $version)" \
        "Python client for cofre and etcd" \
        "Supports both threads and asyncio. Built on libcofre0."
}

# Builds the wheel, which contains the library and OpenSSL and runs on any Linux with a C library
# of at least that version.
python_wheel() {
    command -v python3 >/dev/null || {
        echo "package: skipping the wheel because python3 is not installed" >&2
        return 0
    }
    root=$work/wheel info=$work/wheel/cofre-$version.dist-info
    python_files "$root/cofre"
    install -m 644 "$BUILD/wheel/libcofre.so.0" "$root/cofre"
    libc=$(needs_libc "$root/cofre/libcofre.so.0" | sed 's/\([0-9]*\)\.\([0-9]*\).*/\1_\2/')
    tag=py3-none-manylinux_${libc}_$machine
    mkdir "$info"
    "$here/deploy/release/notices.sh" --wheel "$BUILD" >"$info/LICENSE"
    cat >"$info/METADATA" <<METADATA
Metadata-Version: 2.1
Name: cofre
Version: $version
Summary: Python client for cofre and etcd
License: Apache-2.0
License-File: LICENSE
Requires-Python: >=3.9
Classifier: Typing :: Typed
METADATA
    cat >"$info/WHEEL" <<WHEEL
Wheel-Version: 1.0
Generator: cofre ($version)
Root-Is-Purelib: false
Tag: $tag
WHEEL
    python3 "$here/deploy/release/wheel.py" "$root" "$to/cofre-$version-$tag.whl"
    echo "package: $to/cofre-$version-$tag.whl"
}

"$here/deploy/release/notices.sh" --library "$BUILD" >"$work/copyright"
shared
development
python_debian
python_wheel
