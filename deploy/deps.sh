#!/bin/sh
# Installs or builds missing dependencies.
#   deploy/deps.sh          dependencies of `make` and of the unit tests
#   deploy/deps.sh test     additional dependencies of `make test`
#   deploy/deps.sh proof    additional dependencies of `make proof`, without those of test
#   deploy/deps.sh fuzz     additional dependencies of `make fuzz`; likewise crash, weather,
#                           bench, arm64 and release
#   deploy/deps.sh flags    prints the compiler's flags for hardened code
#   deploy/deps.sh packages prints the names of the packages that `make` needs
# BUILD names the build folder (default: build). COFRE_SOURCES may name a folder with the
# pinned source archives, for machines without network access. CROSS names the target of a
# cross build: aarch64-linux-gnu or x86_64-linux-gnu.
set -eu

here=$(cd "$(dirname "$0")/.." && pwd)
BUILD=${BUILD:-$here/build}
cache=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/cofre/deps

# Their libraries are linked into the programs.
LINKED_PACKAGES="libc6-dev libnghttp2-dev libprotobuf-c-dev libssl-dev liblmdb-dev
    libuv1-dev libjansson-dev libyaml-dev zlib1g-dev libzstd-dev libcrypt-dev"
BUILD_PACKAGES="$LINKED_PACKAGES gcc make binutils dpkg-dev patch xz-utils
    protobuf-c-compiler node-llhttp busybox-static ca-certificates libcmocka-dev pkg-config"
# Packages of the target architecture. They are unpacked into the build folder and not
# installed.
CROSS_PACKAGES="libnghttp2-dev libprotobuf-c-dev libssl-dev liblmdb-dev
    libuv1-dev libjansson-dev libyaml-dev zlib1g-dev libzstd-dev libcrypt-dev libc6-dev
    busybox-static libssl3"
RELEASE_PACKAGES="rpm jq git python3"
TEST_PACKAGES="bats etcd-client jq curl cppcheck clang-format shellcheck procps
    iproute2 openssl mypy age zstd"
# Suites that can run alone have separate lists, so that they do not install all packages of
# `make proof`.
FUZZ_PACKAGES="clang libclang-rt-14-dev llvm"
CRASH_PACKAGES="libfuse3-dev e2fsprogs xfsprogs btrfs-progs"
WEATHER_PACKAGES="curl iproute2 jq nftables python3"
BENCH_PACKAGES="curl jq nghttp2-client python3"
ARM64_PACKAGES="qemu-user-static"
PROOF_PACKAGES="$FUZZ_PACKAGES $CRASH_PACKAGES $WEATHER_PACKAGES $BENCH_PACKAGES
    $ARM64_PACKAGES debootstrap spin dnsmasq-base chromium chromium-driver
    systemd-container rpm fish mandoc skopeo zsh libevent-dev libglib2.0-dev
    python3-venv"
# Reverse proxies, behind which the tests put a node. Their packages would install and start
# services, so they are only unpacked, into the build folder; PROXY_LIBRARIES are installed.
PROXY_PACKAGES="nginx nginx-common apache2 haproxy"
PROXY_LIBRARIES="apache2-bin media-types libpcre2-8-0 liblua5.3-0 libopentracing-c-wrapper0"

# Debian's static libmicrohttpd depends on GnuTLS. Therefore it is built here from Debian's
# source package, without HTTPS.
# It is the one of Debian's next release, because Debian 12 lacks its
# corrections against ambiguous requests and writes out of bounds.
MHD_VERSION=1.0.10-1
MHD_SUITES="forky sid"
MHD_ORIG=libmicrohttpd_1.0.10.orig.tar.gz
MHD_ORIG_SHA256=04bfe8ef75db7d629a33de767599765cecadc56274a39822d5d081030d577685
MHD_DEBIAN=libmicrohttpd_1.0.10-1.debian.tar.xz
MHD_DEBIAN_SHA256=a85b2124ff118dc54d26852c934bd5b803821a7ab609ebcc44a27599650699e2
# Debian's static libcurl needs a dozen other libraries, some of which have no static version.
# Therefore libcurl is built here, with HTTP and HTTPS only.
CURL_VERSION=7.88.1
CURL_ORIG=curl_7.88.1.orig.tar.gz
CURL_ORIG_SHA256=cdb38b72e36bc5d33d5b8810f8018ece1baa29a8f215b4495e495ded82bbf3c7
CURL_OFF="ftp file ldap ldaps rtsp dict telnet tftp pop3 imap smb smtp gopher
    mqtt manual libcurl-option ntlm ntlm-wb tls-srp cookies
    socketpair doh mime dateparse netrc progress-meter dnsshuffle
    get-easy-options alt-svc headers-api hsts websockets
    openssl-auto-load-config versioned-symbols dependency-tracking"
CURL_WITHOUT="zlib brotli zstd libpsl libgsasl librtmp libidn2 nghttp2
    ca-bundle ca-path"
CROSS=${CROSS:-}
[ -z "$CROSS" ] || CC=$CROSS-gcc
CC=${CC:-gcc}

# Prints the compiler's flags for hardened code. They apply to cofre and to the static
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

install_packages() {
    if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null
    then
        die "this needs Debian (dpkg and apt-get): install these by hand: $*"
    fi
    missing=
    for package; do
        is_installed "$package" || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    if [ "$(id -u)" != 0 ]; then
        echo "deps: packages are missing; as root, type:" >&2
        echo "    apt-get update && apt-get install --no-install-recommends" \
            "$missing" >&2
        exit 1
    fi
    say "installing:$missing"
    refresh_lists ||
        say "could not refresh the package lists, trying with those at hand"
    # shellcheck disable=SC2086 # a list of words
    DEBIAN_FRONTEND=noninteractive apt-get -q install -y \
        -o DPkg::Lock::Timeout="$LOCK_TIMEOUT_S" \
        --no-install-recommends $missing </dev/null
}

# Reports linked libraries of which the package lists have a newer version, and fails if there
# are any. A stable release of Debian gets new versions to correct faults.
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
        say "cofre is linked with $package $installed; $newer corrects faults" >&2
    done
    say "to link it, type as root: apt-get install --only-upgrade" \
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
        [ "$waited" != 0 ] || say "another program refreshes the package lists"
        sleep 5
        waited=$((waited + 5))
    done
    cat "$answer" >&2
    rm -f "$answer"
    return "$status"
}

checksum() {
    echo "$2  $1" | sha256sum -c --status -
}

# Makes an apt configuration in the folder, with this machine's package sources but for
# another type of packages or another architecture. SUITES names releases of Debian, which
# then replace them. The system's configuration is unchanged.
private_apt() { # folder type [LINE of apt.conf...]
    mkdir -p "$1/apt/parts" "$1/apt/lists/partial" \
        "$1/apt/cache/archives/partial"
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' |
        sed -n '\|/debian/*$|{p;q}')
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

download_source() { # folder package[=version]
    (cd "$1" && APT_CONFIG=$1/apt/apt.conf apt-get -q source \
        --download-only "$2") >>"$1/apt/log" 2>&1
}

# Fetches Debian's source package and unpacks it with Debian's patches into
# folder/src. The original sources are pinned. Debian's patches are pinned only
# where their SHA-256 is given; else apt fetches the current ones, with their
# security fixes, and checks their signature.
unpack_source() { # folder package version|'' original sha256 patches [sha256]
    if [ -n "${COFRE_SOURCES:-}" ]; then
        # shellcheck disable=SC2086 # the last one may be a pattern
        cp "$COFRE_SOURCES/$4" "$COFRE_SOURCES"/$6 "$1"
    else
        private_apt "$1" deb-src
        if [ -n "${SUITES:-}" ] && ! download_source "$1" "$2=$3"; then
            # These releases only keep the newest version.
            say "Debian has a newer $2 than $3: taking it, after apt has" \
                "checked its signature"
            download_source "$1" "$2" &&
                set -- "$1" "$2" '' "$(cd "$1" && ls "$2"_*.orig.tar.?z)" '' \
                    "$2_*.debian.tar.xz" ''
        fi
        [ -n "${SUITES:-}" ] && [ -f "$1/$4" ] ||
            download_source "$1" "$2${3:+=$3}" || {
            cat "$1/apt/log" >&2
            die "Debian's source package $2 $3 was not found in this" \
                "machine's package sources. It is of Debian ${SUITES:-12}." \
                "COFRE_SOURCES=<folder with $4 and $6> also does."
        }
    fi
    if [ ! -f "$1/$4" ] || { [ -n "$5" ] && ! checksum "$1/$4" "$5"; }; then
        die "$4 is missing or does not have the pinned SHA-256:" \
            "it is of Debian ${SUITES:-12}"
    fi
    [ -z "${7:-}" ] || checksum "$1/$6" "$7" ||
        die "$6 does not have the pinned SHA-256"
    mkdir "$1/src"
    tar -C "$1/src" --strip-components=1 -xf "$1/$4"
    # shellcheck disable=SC2086 # the pattern
    tar -C "$1/src" -xJf "$1"/$6
    [ -f "$1/src/debian/patches/series" ] || return 0
    sed 's/#.*//' "$1/src/debian/patches/series" |
        while read -r patch _; do
            [ -z "$patch" ] ||
                patch -s -d "$1/src" -p1 <"$1/src/debian/patches/$patch"
        done
}

# Records the source of a library or program for deploy/release/origin.sh. Minimal systems have no
# copyright files; only a release needs these and reports missing ones.
note_origin() { # folder file "source version" copyright
    mkdir -p "$1/origin"
    { echo "$3" && { [ ! -f "$4" ] || cat "$4"; }; } >"$1/origin/$2"
}

note_source() { # folder file unpacked-source
    note_origin "$1" "$2" "$(sed -n \
        '1s/^\([^ ]*\) (\(.*\)).*/\1 \2/p' "$3/debian/changelog")" \
        "$3/debian/copyright"
}

build_mhd() { # folder for the results
    work=$(mktemp -d)
    say "building libmicrohttpd $MHD_VERSION without HTTPS"
    SUITES=$MHD_SUITES
    unpack_source "$work" libmicrohttpd "$MHD_VERSION" "$MHD_ORIG" \
        "$MHD_ORIG_SHA256" "$MHD_DEBIAN" "$MHD_DEBIAN_SHA256"
    SUITES=
    # libmicrohttpd overwrites the unused memory of a connection with zeros, which makes it
    # resident. It has 1 MiB, for large headers, of which few requests use more than 1 KiB.
    # madvise() has the same result, and returns the pages to the system. The pages that each
    # request uses, the first of a block and the last of the pool, stay.
    pool=$work/src/src/microhttpd/memorypool.c
    [ "$(grep -c '^ *memset (' "$pool")" = 4 ] ||
        die "libmicrohttpd has changed: see build_mhd() in deploy/deps.sh"
    sed -i 's/^\( *\)memset (/\1pool_fill (pool, /
        /^#include "memorypool.h"/a static void pool_fill (struct MemoryPool *, void *, int, size_t);' \
        "$pool"
    cat >>"$pool" <<'CODE'
    static void pool_fill (struct MemoryPool *pool, void *block, int byte, size_t size)
    {
      const uintptr_t page = MHD_sys_page_size_, from = (uintptr_t) block, to = from + size;
      const uintptr_t last = (uintptr_t) pool->memory + pool->size - 1;
      const uintptr_t begin = from - from % page + page, end = (to < last ? to : last) / page * page;
      if (byte || ! pool->is_mmap || end <= begin
          || 0 != madvise ((void *) begin, end - begin, MADV_DONTNEED))
      {
        memset (block, byte, size);
        return;
      }
      memset (block, 0, begin - from);
      memset ((void *) end, 0, to - end);
    }
CODE
    # Debian's patch changes a Makefile.am, for which make would run automake.
    find "$work/src" -name Makefile.in -exec touch {} +
    (
        cd "$work/src"
        # On one line: configure keeps CFLAGS as it stands.
        # shellcheck disable=SC2086,SC2116
        ./configure --quiet ${CROSS:+--host="$CROSS"} --disable-https --disable-shared --enable-static \
            --disable-doc --disable-examples --disable-curl --disable-dauth \
            --disable-bauth --disable-postprocessor \
            --disable-dependency-tracking --prefix=/usr \
            CFLAGS="$(echo $LIB_CFLAGS -ffile-prefix-map=$work=.)" CC="$CC"
        make -s -j"$(nproc)" -C src/microhttpd libmicrohttpd.la
    ) >"$work/log" 2>&1 || {
        tail -30 "$work/log" >&2
        die "libmicrohttpd did not build"
    }
    cp "$work/src/src/microhttpd/.libs/libmicrohttpd.a" "$1/lib/"
    cp "$work/src/src/include/microhttpd.h" "$1/include/"
    note_source "$1" libmicrohttpd.a "$work/src"
    rm -rf "$work"
}

# With CROSS the folder already contains the libraries of the target.
build_curl() { # folder for the results
    work=$(mktemp -d)
    say "building libcurl $CURL_VERSION for HTTP and HTTPS alone"
    unpack_source "$work" curl '' "$CURL_ORIG" "$CURL_ORIG_SHA256" \
        "curl_$CURL_VERSION-*.debian.tar.xz"
    off=
    for feature in $CURL_OFF; do
        off="$off --disable-$feature"
    done
    for library in $CURL_WITHOUT; do
        off="$off --without-$library"
    done
    (
        cd "$work/src"
        # pkg-config knows this machine's libraries only.
        # shellcheck disable=SC2086,SC2116
        ./configure --quiet ${CROSS:+--host="$CROSS" PKG_CONFIG=false} \
            --disable-shared --enable-static --prefix=/usr --with-openssl \
            --with-ca-fallback $off CC="$CC" \
            CFLAGS="$(echo $LIB_CFLAGS -ffile-prefix-map=$work=.)" \
            ${CROSS:+CPPFLAGS="-I$1/include" LDFLAGS="-L$1/lib"} \
            ${CROSS:+LIBS="-ldl -lpthread"}
        make -s -j"$(nproc)" -C lib libcurl.la
    ) >"$work/log" 2>&1 || {
        tail -30 "$work/log" >&2
        die "libcurl did not build"
    }
    cp "$work/src/lib/.libs/libcurl.a" "$1/lib/"
    mkdir -p "$1/include/curl"
    cp "$work"/src/include/curl/*.h "$1/include/curl/"
    note_source "$1" libcurl.a "$work/src"
    rm -rf "$work"
}

build_llhttp() { # folder for the results
    work=$(mktemp -d)
    say "building llhttp from the sources of Debian's node-llhttp"
    for file in /usr/share/llhttp/*.c; do
        # shellcheck disable=SC2086 # words
        $CC $LIB_CFLAGS -ffile-prefix-map="$PWD"=. -w -I/usr/share/include/llhttp -c "$file" \
            -o "$work/$(basename "$file" .c).o"
    done
    "${CROSS:+$CROSS-}ar" rcs "$1/lib/libllhttp.a" "$work"/*.o
    cp /usr/share/include/llhttp/llhttp.h "$1/include/"
    note_origin "$1" libllhttp.a "$(dpkg-query -W \
        -f '${source:Package} ${source:Version}' node-llhttp)" \
        /usr/share/doc/node-llhttp/copyright
    rm -rf "$work"
}

# Prints a hash of everything that determines the built libraries: compiler, versions, flags
# and the text of the functions that build them, including their comments.
cache_key() {
    {
        $CC --version
        dpkg-query -W -f='${Version} ${Architecture}\n' node-llhttp
        echo "$MHD_VERSION $CURL_VERSION $CURL_OFF $CURL_WITHOUT $LIB_CFLAGS"
        sed -n '/^unpack_source/,/^}/p; /^note_/,/^}/p; /^build_/,/^}/p' "$0"
        [ -z "$CROSS" ] || {
            echo "$CROSS_PACKAGES"
            sed -n '/^fetch_cross/,/^}/p' "$0"
        }
    } | sha256sum | cut -c1-16
}

# Prints Debian's name of the target architecture.
cross_arch() {
    case $CROSS in
    aarch64-linux-gnu) echo arm64 ;;
    x86_64-linux-gnu) echo amd64 ;;
    *) die "CROSS=$CROSS: aarch64-linux-gnu or x86_64-linux-gnu" ;;
    esac
}

# Unpacks headers and static libraries from the target's Debian packages into the folder that
# compiler and linker search first, together with the OpenSSL that libcofre.so loads and with
# busybox.
# The cross compiler's own C library gets no security fixes, so programs are linked with the
# one of these packages. That is in a separate folder, because configure scripts link dynamic
# programs.
fetch_cross_libraries() { # folder for the results
    work=$(mktemp -d)
    arch=$(cross_arch)
    say "fetching libraries for $arch"
    private_apt "$work" deb "APT::Architecture \"$arch\";" \
        "APT::Architectures { \"$arch\"; };" \
        'Dir::State::status "/dev/null";'
    # shellcheck disable=SC2086 # words
    (cd "$work" && APT_CONFIG=$work/apt/apt.conf apt-get -q download \
        $CROSS_PACKAGES) >>"$work/apt/log" 2>&1 || {
        tail -5 "$work/apt/log" >&2
        die "the libraries for $arch cannot be had here"
    }
    mkdir "$1/bin" "$1/libc"
    for package in "$work"/*.deb; do
        root=$work/$(dpkg-deb -f "$package" Package)
        dpkg -x "$package" "$root"
        [ ! -d "$root/usr/include" ] || [ "${root##*/}" = libc6-dev ] ||
            cp -R "$root/usr/include/." "$1/include/"
        for file in "$root/usr/lib/$CROSS"/*.a "$root/usr/lib/$CROSS"/lib*.so.3 \
            "$root/bin/busybox"; do
            [ -f "$file" ] || continue
            case $file in
            */libc6-dev/*) cp "$file" "$1/libc/" ;;
            *.a | *.so.3) cp "$file" "$1/lib/" ;;
            *) cp "$file" "$1/bin/" ;;
            esac
            note_origin "$1" "$(basename "$file")" "$(dpkg-deb -W \
                --showformat='${source:Package} ${source:Version}' "$package")" \
                "$root/usr/share/doc/$(basename "$root")/copyright"
        done
    done
    [ ! -d "$1/include/$CROSS" ] || cp -R "$1/include/$CROSS/." "$1/include/"
    # This one may be a text that names others by their path.
    ! grep -qI GROUP "$1/libc/libm.a" ||
        sed -i "s,/usr/lib/$CROSS/,,g" "$1/libc/libm.a"
    rm -rf "$work"
}

build_archives() {
    key=$(cache_key)
    [ ! -f "$BUILD/deps/.key" ] || [ "$(cat "$BUILD/deps/.key")" != "$key" ] ||
        return 0
    out=$(mktemp -d)
    mkdir -p "$out/lib" "$out/include"
    if [ -f "$cache/$key/.done" ]; then
        cp -R "$cache/$key/." "$out/"
    else
        # Both at once: a configure script uses only one processor.
        build_mhd "$out" &
        mhd=$!
        build_llhttp "$out"
        [ -z "$CROSS" ] || fetch_cross_libraries "$out"
        build_curl "$out"
        wait "$mhd"
        # The cache is a convenience: a machine without one works as well.
        if rm -rf "${cache:?}/$key" && mkdir -p "$cache/$key"; then
            cp -R "$out/." "$cache/$key/" &&
                touch "$cache/$key/.done"
        fi 2>/dev/null || true
    fi
    mkdir -p "$BUILD/deps"
    cp -Rf "$out/." "$BUILD/deps/"
    echo "$key" >"$BUILD/deps/.key"
    rm -rf "$out"
}

unpack_proxies() {
    [ ! -d "$BUILD/proxies" ] || return 0
    mkdir -p "$BUILD"
    work=$(mktemp -d "$(cd "$BUILD" && pwd)/proxies.XXXXXX")
    say "unpacking: $PROXY_PACKAGES"
    private_apt "$work" deb
    # shellcheck disable=SC2086 # words
    (cd "$work" && APT_CONFIG=$PWD/apt/apt.conf apt-get -q download $PROXY_PACKAGES) \
        >>"$work/apt/log" 2>&1 || {
        tail -5 "$work/apt/log" >&2
        rm -rf "$work"
        die "these packages cannot be had here: $PROXY_PACKAGES"
    }
    for package in "$work"/*.deb; do
        dpkg -x "$package" "$work/root"
    done
    mv -T "$work/root" "$BUILD/proxies"
    rm -rf "$work"
}

case ${1:-build} in
flags) hardened_flags ;;
packages) echo $BUILD_PACKAGES ;;
linked)
    # shellcheck disable=SC2086 # words
    ! command -v dpkg-query >/dev/null || dpkg-query -W $LINKED_PACKAGES 2>/dev/null || true
    ;;
outdated) report_outdated ;;
build)
    # shellcheck disable=SC2086 # words
    install_packages $BUILD_PACKAGES ${CROSS:+"gcc-$CROSS"
        "libc6-dev-$(cross_arch)-cross"}
    LIB_CFLAGS="-O2 -g $(hardened_flags)"
    # Without this, configure scripts run in bash, which is slower.
    export CONFIG_SHELL=/bin/sh
    build_archives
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
release)
    # shellcheck disable=SC2086 # words
    install_packages $RELEASE_PACKAGES
    ;;
*)
    die "unknown word '$1': nothing, test, proof, fuzz, crash, weather, bench," \
        "arm64, release, flags, packages, linked or outdated"
    ;;
esac
