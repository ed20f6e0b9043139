#!/bin/sh
# Installs or builds missing dependencies.
#   deploy/deps.sh          dependencies of `make` and of the unit tests
#   deploy/deps.sh test     additional dependencies of `make test`
#   deploy/deps.sh proof    additional dependencies of `make proof`, without those of test
#   deploy/deps.sh fuzz     additional dependencies of `make fuzz`; likewise crash, weather,
#                           bench, arm64 and release
#   deploy/deps.sh hosts    additional dependencies of `make test-hosts`, including a kernel;
#                           hosts-gvisor and hosts-systemd add what those two hosts need
#   deploy/deps.sh system   checks the libraries for `make SYSTEM_LIBS=1`, and installs nothing
#   deploy/deps.sh can-build  exits with 0 if `make` has its packages, or can install them
#   deploy/deps.sh flags    prints the compiler hardening flags
#   deploy/deps.sh packages prints the names of the packages that `make` needs
# BUILD is the build directory (default: build). On machines without network access, set
# COFRE_SOURCES to a directory that contains the pinned source archives. CROSS is the target of a
# cross build: aarch64-linux-gnu or x86_64-linux-gnu.
set -eu

here=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-$here/build}
cache=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/cofre/deps

# The Debian release, "12" or "13"; empty on any other system.
debian=$(sed -n 's/^\(1[23]\)\..*/\1/p' /etc/debian_version 2>/dev/null) || debian=
if [ "$debian" = 13 ]; then
    LLHTTP_PACKAGE=libllhttp-dev
    MORE_CROSS_PACKAGES="libssl3t64 libllhttp-dev"
    HAPROXY_LIBRARIES="liblua5.4-0 libopentracing-c-wrapper0t64 libjemalloc2"
else
    LLHTTP_PACKAGE=node-llhttp
    MORE_CROSS_PACKAGES=libssl3
    HAPROXY_LIBRARIES="liblua5.3-0 libopentracing-c-wrapper0"
fi

# Their libraries are linked into the programs.
LINKED_PACKAGES="libc6-dev libnghttp2-dev libprotobuf-c-dev libssl-dev liblmdb-dev
    libuv1-dev libjansson-dev libyaml-dev libexpat1-dev zlib1g-dev libzstd-dev libcrypt-dev"
BUILD_PACKAGES="$LINKED_PACKAGES gcc make binutils dpkg-dev patch xz-utils
    protobuf-c-compiler $LLHTTP_PACKAGE busybox-static ca-certificates libcmocka-dev pkg-config"
# Packages for the target architecture. They are unpacked into the build directory, not installed.
CROSS_PACKAGES="libnghttp2-dev libprotobuf-c-dev libssl-dev liblmdb-dev
    libuv1-dev libjansson-dev libyaml-dev libexpat1-dev zlib1g-dev libzstd-dev libcrypt-dev libc6-dev
    busybox-static $MORE_CROSS_PACKAGES"
RELEASE_PACKAGES="rpm jq git python3"
TEST_PACKAGES="bats etcd-client jq curl cppcheck clang-format shellcheck procps
    iproute2 openssl mypy age zstd"
# Suites that can run alone have separate lists, so that they do not install all packages of
# `make proof`.
FUZZ_PACKAGES="clang libclang-rt-dev llvm"
CRASH_PACKAGES="libfuse3-dev e2fsprogs xfsprogs btrfs-progs"
WEATHER_PACKAGES="curl iproute2 jq nftables python3"
BENCH_PACKAGES="curl jq nghttp2-client python3 strace valgrind"
ARM64_PACKAGES="qemu-user-static"
HOSTS_PACKAGES="bats qemu-system-x86 cpio kmod e2fsprogs xfsprogs btrfs-progs"
PROOF_PACKAGES="$FUZZ_PACKAGES $CRASH_PACKAGES $WEATHER_PACKAGES $BENCH_PACKAGES
    $ARM64_PACKAGES $HOSTS_PACKAGES debootstrap spin dnsmasq-base chromium chromium-driver
    systemd-container rpm fish mandoc skopeo zsh libevent-dev libglib2.0-dev
    python3-venv rust-coreutils"
# Reverse proxies that the tests put in front of a node, and an ssh server. Installing them would
# start services, so they are only unpacked into the build directory. PROXY_LIBRARIES are installed.
PROXY_PACKAGES="nginx nginx-common apache2 haproxy openssh-server"
PROXY_LIBRARIES="apache2-bin media-types libpcre2-8-0 libwrap0 openssh-client sudo $HAPROXY_LIBRARIES"

CROSS=${CROSS:-}
[ -z "$CROSS" ] || CC=$CROSS-gcc
CC=${CC:-gcc}

# Prints the compiler hardening flags. They apply to cofre and to the static
# libraries, so that no library weakens the binary. They are chosen by the architecture's
# name, because make calls this before the compiler is installed.
hardened_flags() {
    case ${CROSS:-$(uname -m)} in
    x86_64*) branches=-fcf-protection ;;
    aarch64*) branches=-mbranch-protection=standard ;;
    *) branches= ;;
    esac
    echo "-D_FORTIFY_SOURCE=2 -fstack-protector-strong $branches" \
        "-ffunction-sections -fdata-sections"
}

say() { echo "deps: $*"; }
die() {
    echo "deps: $*" >&2
    exit 1
}

is_installed() {
    [ "$(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

# Sets $missing.
find_missing() { # PACKAGE...
    missing=
    for package; do
        is_installed "$package" || missing="$missing $package"
    done
}

install_packages() {
    if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null
    then
        die "automatic installation requires Debian (dpkg and apt-get); install these packages manually: $*"
    fi
    find_missing "$@"
    [ -n "$missing" ] || return 0
    if [ "$(id -u)" != 0 ]; then
        echo "deps: some packages are missing; to install them, run as root:" >&2
        echo "    apt-get update && apt-get install --no-install-recommends" \
            "$missing" >&2
        exit 1
    fi
    say "installing:$missing"
    refresh_lists ||
        say "could not refresh the package lists; continuing with the existing ones"
    # shellcheck disable=SC2086 # a list of words
    DEBIAN_FRONTEND=noninteractive apt-get -q install -y \
        -o DPkg::Lock::Timeout="$LOCK_TIMEOUT_S" \
        --no-install-recommends $missing </dev/null
}

# Reports libraries that were not built from the intended sources, and fails if there are any.
report_untested() {
    ! sed 's/^/deps: WARNING: /' "$BUILD/deps"/untested-* 2>/dev/null | grep . >&2
}

# Reports linked libraries that have a newer version in the package lists, and fails if there are
# any. A stable Debian release gets new versions only to fix bugs.
report_outdated() {
    command -v apt-cache >/dev/null || return 0
    # shellcheck disable=SC2086 # words
    outdated=$(LC_ALL=C apt-cache policy $LINKED_PACKAGES | awk '
        /^[^ ]/ { sub(/:.*/, ""); package = $0 }
        $1 == "Installed:" { installed = $2 }
        $1 == "Candidate:" && installed != "(none)" && $2 != installed {
            print package, installed, $2
        }')
    [ -n "$outdated" ] || return 0
    echo "$outdated" | while read -r package installed newer; do
        say "cofre is linked with $package $installed, but $newer is available with bug fixes" >&2
    done
    say "to upgrade and relink, run as root: apt-get install --only-upgrade" \
        "$(echo "$outdated" | cut -d' ' -f1 | tr '\n' ' ')&& make" >&2
    return 1
}

# Timeout for apt's locks: a new machine often installs updates at the same time. apt itself
# waits for the lock of dpkg, but not for the lock of the package lists.
LOCK_TIMEOUT_S=900
refresh_lists() {
    answer=$(mktemp)
    waited=0
    status=0
    until LC_ALL=C apt-get -q update 2>"$answer"; do
        if [ "$waited" -ge "$LOCK_TIMEOUT_S" ] ||
            ! grep -q 'Could not get lock' "$answer"; then
            status=1
            break
        fi
        [ "$waited" != 0 ] || say "waiting for another process to finish updating the package lists"
        sleep 5
        waited=$((waited + 5))
    done
    cat "$answer" >&2
    rm -f "$answer"
    return "$status"
}

# Prints the URI of Debian's main archive in the package lists. It is recognized by its Release
# file, because a URI may have any form, such as mirror+file:/etc/apt/mirrors/debian.list.
listed_mirror() {
    # shellcheck disable=SC2016 # apt expands it
    apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p | grep .
}

# Like listed_mirror, but also works if the package lists were deleted, as in a container image.
find_mirror() ( # directory
    listed_mirror || {
        SUITES=
        private_apt "$1/lists" deb
        export APT_CONFIG="$1/lists/apt/apt.conf"
        listed_mirror || true
    }
)

# Prints Debian's name of the target architecture.
cross_arch() {
    case $CROSS in
    aarch64-linux-gnu) echo arm64 ;;
    x86_64-linux-gnu) echo amd64 ;;
    *) die "CROSS=$CROSS is not supported: use aarch64-linux-gnu or x86_64-linux-gnu" ;;
    esac
}

# Creates an apt configuration in the directory that uses this machine's package sources for a
# different package type or architecture. If SUITES is set, those Debian releases are used instead.
# The system configuration is not changed.
private_apt() { # directory type [LINE of apt.conf...]
    mkdir -p "$1/apt/parts" "$1/apt/lists/partial" \
        "$1/apt/cache/archives/partial"
    mirror=
    [ -z "${SUITES:-}" ] || mirror=$(find_mirror "$1")
    for suite in ${SUITES:-}; do
        [ -n "$mirror" ] || break
        echo "$2 [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
            "$mirror $suite main" \
            >"$1/apt/parts/$suite.list"
    done
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
        [ -z "${SUITES:-}" ] || break
        [ -f "$file" ] || continue
        sed -n "s/^deb[[:space:]]/$2 /p" "$file" \
            >"$1/apt/parts/$(basename "$file" .list).list"
    done
    for file in /etc/apt/sources.list.d/*.sources; do
        [ -z "${SUITES:-}" ] || break
        [ -f "$file" ] || continue
        sed "s/^Types:.*/Types: $2/" "$file" >"$1/apt/parts/$(basename "$file")"
    done
    cat >"$1/apt/apt.conf" <<CONF
Dir::Etc::sourcelist "/dev/null";
Dir::Etc::sourceparts "$1/apt/parts";
Dir::State::lists "$1/apt/lists";
Dir::Cache "$1/apt/cache";
APT::Sandbox::User "";
CONF
    folder=$1
    shift 2
    [ $# = 0 ] || printf '%s\n' "$@" >>"$folder/apt/apt.conf"
    # Errors are ignored, because third-party sources may not offer such packages. A package
    # that is really missing fails later, when it is fetched.
    APT_CONFIG=$folder/apt/apt.conf apt-get -q update \
        >"$folder/apt/log" 2>&1 || true
}

unpack_proxies() {
    [ ! -e "$BUILD/proxies/usr/sbin/sshd" ] || return 0
    rm -rf "$BUILD/proxies"
    mkdir -p "$BUILD"
    work=$(mktemp -d "$(cd "$BUILD" && pwd)/proxies.XXXXXX")
    say "unpacking: $PROXY_PACKAGES"
    private_apt "$work" deb
    # shellcheck disable=SC2086 # words
    (cd "$work" && APT_CONFIG=$PWD/apt/apt.conf apt-get -q download $PROXY_PACKAGES) \
        >>"$work/apt/log" 2>&1 || {
        tail -5 "$work/apt/log" >&2
        rm -rf "$work"
        die "could not download these packages: $PROXY_PACKAGES"
    }
    for package in "$work"/*.deb; do
        dpkg -x "$package" "$work/root"
    done
    mv -T "$work/root" "$BUILD/proxies"
    rm -rf "$work"
}

# The kernel of the virtual machines. Installing it would change how this machine boots.
unpack_kernel() {
    [ ! -d "$BUILD/hosts/kernel" ] || return 0
    mkdir -p "$BUILD/hosts"
    work=$(mktemp -d "$(cd "$BUILD/hosts" && pwd)/kernel.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    private_apt "$work" deb 'Acquire::Retries "5";'
    export APT_CONFIG="$work/apt/apt.conf"
    package=$(LC_ALL=C apt-cache depends linux-image-cloud-amd64 |
        sed -n 's/^ *Depends: \(linux-image-.*\)/\1/p')
    say "unpacking: $package"
    (cd "$work" && apt-get -q download "$package") >>"$work/apt/log" 2>&1 || {
        tail -5 "$work/apt/log" >&2
        die "could not download the kernel of linux-image-cloud-amd64"
    }
    dpkg -x "$work"/*.deb "$work/root"
    # Debian 13 has the modules in /usr.
    [ -e "$work/root/lib" ] || ln -s usr/lib "$work/root/lib"
    depmod -b "$work/root" "$(ls "$work/root/lib/modules")"
    mv -T "$work/root" "$BUILD/hosts/kernel"
}

# A disk image with a minimal system of this machine's Debian release, and systemd.
bootstrap_debian() {
    [ ! -f "$BUILD/hosts/debian.img" ] || return 0
    mkdir -p "$BUILD/hosts"
    work=$(mktemp -d "$(cd "$BUILD/hosts" && pwd)/debian.XXXXXX")
    trap 'rm -rf --one-file-system "$work"' EXIT
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    say "bootstrapping: Debian $debian with systemd"
    unshare --mount debootstrap --variant=minbase --include=systemd "$release" "$work/root" \
        "$(find_mirror "$work")" >"$work/log" 2>&1 || {
        tail -5 "$work/log" >&2
        die "could not bootstrap Debian $debian"
    }
    rm -f "$work/root/var/cache/apt/archives"/*.deb
    mkfs.ext4 -q -d "$work/root" "$work/image" 1G >/dev/null
    mv "$work/image" "$BUILD/hosts/debian.img"
}

case ${1:-build} in
flags) hardened_flags ;;
packages) echo $BUILD_PACKAGES ;;
linked)
    # shellcheck disable=SC2086 # words
    ! command -v dpkg-query >/dev/null || dpkg-query -W $LINKED_PACKAGES 2>/dev/null || true
    ;;
outdated)
    status=0
    report_untested || status=1
    report_outdated || status=1
    exit "$status"
    ;;
can-build)
    # shellcheck disable=SC2086 # words
    [ -n "$debian" ] && { [ "$(id -u)" = 0 ] || { find_missing $BUILD_PACKAGES && [ -z "$missing" ]; }; }
    ;;
system)
    # shellcheck source=deploy/deps/system.sh
    . "$here/deploy/deps/system.sh"
    ;;
build)
    [ -n "$debian" ] || die "static binaries can only be built on Debian 12 or 13. On this system," \
        "\`make SYSTEM_LIBS=1\` uses the system libraries, and \`make up\` builds in Docker"
    # shellcheck disable=SC2086 # words
    install_packages $BUILD_PACKAGES ${CROSS:+"gcc-$CROSS"
        "libc6-dev-$(cross_arch)-cross"}
    LIB_CFLAGS="-O2 -g $(hardened_flags)"
    # Without this, configure scripts run in bash, which is slower.
    export CONFIG_SHELL=/bin/sh
    # shellcheck source=deploy/deps/libraries.sh
    . "$here/deploy/deps/libraries.sh"
    build_archives
    report_untested || true
    touch "$BUILD/deps/.stamp"
    ;;
test)
    # shellcheck disable=SC2086 # words
    install_packages $TEST_PACKAGES
    ;;
proof)
    # shellcheck disable=SC2086 # words
    install_packages $PROOF_PACKAGES $PROXY_LIBRARIES
    unpack_proxies
    ;;
fuzz)
    # shellcheck disable=SC2086 # words
    install_packages $FUZZ_PACKAGES
    ;;
crash)
    # shellcheck disable=SC2086 # words
    install_packages $CRASH_PACKAGES
    ;;
weather)
    # shellcheck disable=SC2086 # words
    install_packages $WEATHER_PACKAGES
    ;;
bench)
    # shellcheck disable=SC2086 # words
    install_packages $BENCH_PACKAGES
    ;;
arm64)
    # shellcheck disable=SC2086 # words
    install_packages $ARM64_PACKAGES
    ;;
hosts)
    # shellcheck disable=SC2086 # words
    install_packages $HOSTS_PACKAGES
    unpack_kernel
    ;;
hosts-gvisor) install_packages runsc ;;
hosts-systemd)
    install_packages debootstrap
    bootstrap_debian
    ;;
release)
    # shellcheck disable=SC2086 # words
    install_packages $RELEASE_PACKAGES
    ;;
*)
    die "unknown argument '$1': expected no argument, or test, proof, fuzz, crash, weather, bench," \
        "arm64, hosts, hosts-gvisor, hosts-systemd, release, system, can-build, flags, packages," \
        "linked or outdated"
    ;;
esac
