#!/bin/sh
# Builds all release artifacts, for amd64 and arm64, in build/release:
#   cofre_VERSION_ARCH.deb, cofre-VERSION-1.MACHINE.rpm, cofre-VERSION-linux-ARCH.tar.gz
#   the client library's packages: deploy/release/package_library.sh
#   cofre-VERSION-image.tar     the image for both: deploy/release/oci.sh
#   cofre-VERSION.spdx.json     what is linked in: deploy/release/spdx.sh
#   SHA256SUMS
# The output is reproducible for a given commit and set of Debian packages.
# BUILD is the build directory. ARCHS restricts the architectures, for example to "amd64".
set -eu

cd "$(dirname "$0")/../.."
BUILD=${BUILD:-build}
export HOST_BUILD="$BUILD"
# Each architecture uses its own programs.
unset COFRE COFRECTL BUSYBOX
version=$(cat VERSION)
deploy/deps.sh release
# OLD_LIBRARIES=1 allows outdated libraries, for test releases.
deploy/deps.sh outdated || [ -n "${OLD_LIBRARIES:-}" ] || exit 1
[ -z "$(git status --porcelain 2>/dev/null)" ] ||
    echo "release: the working tree has uncommitted changes" >&2
SOURCE_DATE_EPOCH=$(deploy/release/epoch.sh)
export SOURCE_DATE_EPOCH
case $(uname -m) in
x86_64) here=amd64 there=arm64 cross=aarch64-linux-gnu ;;
aarch64) here=arm64 there=amd64 cross=x86_64-linux-gnu ;;
*) echo "release: an amd64 or arm64 machine is required" >&2 && exit 1 ;;
esac
to=$BUILD/release
rm -rf "$to"
mkdir -p "$to"

# This machine's programs are built first, because they print the help for the manual pages.
builds=
for arch in ${ARCHS:-$here $there}; do
    build=$BUILD CROSS=''
    [ "$arch" = "$here" ] || build=$BUILD/$arch CROSS=$cross
    # The programs are linked again, so that they contain the library versions that spdx.sh lists.
    rm -rf "$build/cofre" "$build/cofrectl" "$build/cofre.debug" "$build/cofrectl.debug" \
        "$build"/libcofre.* "$build/wheel" "$build/pic/lent"
    env -u MAKEFLAGS make -s -j"$(nproc)" CROSS="$CROSS" BUILD="$build" all libraries
    CROSS=$CROSS BUILD=$build deploy/release/package.sh "$to"
    CROSS=$CROSS BUILD=$build deploy/release/package_library.sh "$to"
    builds="$builds $arch=$build"
done
# shellcheck disable=SC2086 # words
deploy/release/oci.sh "$to/cofre-$version-image.tar" $builds
# shellcheck disable=SC2086 # words
deploy/release/spdx.sh $builds >"$to/cofre-$version.spdx.json"
sums=$(cd "$to" && sha256sum -- *)
echo "$sums" >"$to/SHA256SUMS"
echo "release: $to"
