# shellcheck shell=sh disable=SC2154 # deps.sh sets what is not set here
# Builds the static libraries that Debian does not have in a usable form; sourced by deps.sh.

# Debian's static libmicrohttpd depends on GnuTLS. Therefore it is built here from Debian's
# source package, without HTTPS.
# It is the one of Debian's next release, because Debian 12 lacks its
# fixes for ambiguous requests and writes out of bounds.
MHD_VERSION=1.0.10-1
MHD_SUITES="forky sid"
MHD_ORIG=libmicrohttpd_1.0.10.orig.tar.gz
MHD_ORIG_SHA256=04bfe8ef75db7d629a33de767599765cecadc56274a39822d5d081030d577685
MHD_DEBIAN=libmicrohttpd_1.0.10-1.debian.tar.xz
MHD_DEBIAN_SHA256=a85b2124ff118dc54d26852c934bd5b803821a7ab609ebcc44a27599650699e2
# Debian's static libcurl needs a dozen other libraries, some of which have no static version.
# Therefore libcurl is built here, with HTTP and HTTPS only.
if [ "$debian" = 12 ]; then
    CURL_VERSION=7.88.1
    CURL_ORIG_SHA256=cdb38b72e36bc5d33d5b8810f8018ece1baa29a8f215b4495e495ded82bbf3c7
else
    CURL_VERSION=8.14.1
    CURL_ORIG_SHA256=6766ada7101d292b42b8b15681120acd68effa4a9660935853cf6d61f0d984d4
fi
CURL_ORIG=curl_$CURL_VERSION.orig.tar.gz
CURL_OFF="ftp file ldap ldaps rtsp dict telnet tftp pop3 imap smb smtp gopher
    mqtt manual libcurl-option ntlm ntlm-wb tls-srp cookies
    socketpair doh mime dateparse netrc progress-meter dnsshuffle
    get-easy-options alt-svc headers-api hsts websockets
    openssl-auto-load-config versioned-symbols dependency-tracking"
CURL_WITHOUT="zlib brotli zstd libpsl libgsasl librtmp libidn2 nghttp2
    ca-bundle ca-path"

checksum() {
    echo "$2  $1" | sha256sum -c --status -
}

download_source() { # directory package[=version]
    (cd "$1" && APT_CONFIG=$1/apt/apt.conf apt-get -q source \
        --download-only "$2") >>"$1/apt/log" 2>&1
}

# For a mirror that lists a version before it has its files: fetches the newest one that it has,
# and leaves a warning in directory/untested.
download_older_source() { # directory package
    for older in $(APT_CONFIG=$1/apt/apt.conf apt-cache showsrc "$2" |
        sed -n 's/^Version: //p' | sort -rVu | sed 1d); do
        rm -f "$1/$2"_*
        download_source "$1" "$2=$older" || continue
        echo "$2 $older lacks Debian's newest fixes, whose source package the mirror does" \
            "not have. To try again, delete $cache and the build directory" >"$1/untested"
        return
    done
    return 1
}

# For a mirror without the releases in SUITES: fetches the version of this machine's release.
# Debian 12 has none that cofre can use.
download_own_source() { # directory package
    [ "$debian" != 12 ] || return 1
    rm -rf "$1/apt" "$1/$2"_*
    (SUITES='' && private_apt "$1" deb-src)
    download_source "$1" "$2"
}

# Fetches Debian's source package and unpacks it with Debian's patches into
# directory/src. The original sources are pinned. Debian's patches are pinned only
# where their SHA-256 is given; else apt fetches the current ones, with their
# security fixes, and checks their signature.
unpack_source() { # directory package version|'' original sha256 patches [sha256]
    if [ -n "${COFRE_SOURCES:-}" ]; then
        # shellcheck disable=SC2086 # the last one may be a pattern
        cp "$COFRE_SOURCES/$4" "$COFRE_SOURCES"/$6 "$1"
    else
        private_apt "$1" deb-src
        if [ -n "${SUITES:-}" ] && ! download_source "$1" "$2=$3"; then
            # These releases only keep the newest version. apt verifies it by the signed
            # checksums of the archive.
            { download_source "$1" "$2" || download_own_source "$1" "$2"; } &&
                set -- "$1" "$2" '' "$(cd "$1" && ls "$2"_*.orig.tar.?z)" '' \
                    "$2_*.debian.tar.xz" ''
        fi
        [ -n "${SUITES:-}" ] && [ -f "$1/$4" ] ||
            download_source "$1" "$2${3:+=$3}" ||
            { [ -z "$3" ] && download_older_source "$1" "$2"; } || {
            cat "$1/apt/log" >&2
            die "Debian's source package $2 $3 was not found in this" \
                "machine's package sources. It is of Debian ${SUITES:-$debian}." \
                "COFRE_SOURCES=<directory with $4 and $6> also works."
        }
    fi
    if [ ! -f "$1/$4" ] || { [ -n "$5" ] && ! checksum "$1/$4" "$5"; }; then
        die "$4 is missing or does not have the pinned SHA-256:" \
            "it is of Debian ${SUITES:-$debian}"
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
note_origin() { # directory file "source version" copyright
    mkdir -p "$1/origin"
    { echo "$3" && { [ ! -f "$4" ] || cat "$4"; }; } >"$1/origin/$2"
}

note_source() { # directory file unpacked-source
    note_origin "$1" "$2" "$(sed -n \
        '1s/^\([^ ]*\) (\(.*\)).*/\1 \2/p' "$3/debian/changelog")" \
        "$3/debian/copyright"
}

# libmicrohttpd overwrites the unused memory of a connection with zeros, which makes it resident.
# A node gives it 1 MiB, for large headers, of which few requests use more than 1 KiB. madvise()
# has the same result, and returns the pages to the system. The pages that each request uses, the
# first of a block and the last of the pool, stay. Without the macro of the last line, a node gives
# a connection less memory.
release_unused_pages() { # unpacked source
    pool=$1/src/microhttpd/memorypool.c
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
    echo '#define MHD_RELEASES_UNUSED_PAGES 1' >>"$1/src/include/microhttpd.h"
}

build_mhd() { # directory for the results
    work=$(mktemp -d)
    say "building libmicrohttpd $MHD_VERSION without HTTPS"
    SUITES=$MHD_SUITES
    unpack_source "$work" libmicrohttpd "$MHD_VERSION" "$MHD_ORIG" \
        "$MHD_ORIG_SHA256" "$MHD_DEBIAN" "$MHD_DEBIAN_SHA256"
    SUITES=
    version=$(sed -n '1s/.*(\(.*\)).*/\1/p' "$work/src/debian/changelog")
    if [ "$version" = "$MHD_VERSION" ]; then
        release_unused_pages "$work/src"
    else
        echo "libmicrohttpd $version is not the tested version: the mirror does not have" \
            "$MHD_VERSION. It is built unpatched, which limits HTTP/1.1 heads to 64 KiB." \
            "COFRE_SOURCES may name a directory with $MHD_ORIG and $MHD_DEBIAN" >"$1/untested-mhd"
    fi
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

# With CROSS the directory also gets the libraries of the target, which libcurl needs.
build_curl() { # directory for the results
    [ -z "$CROSS" ] || fetch_cross_libraries "$1"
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
            ${CROSS:+LIBS="-lz -lzstd -ldl -lpthread"}
        make -s -j"$(nproc)" -C lib libcurl.la
    ) >"$work/log" 2>&1 || {
        tail -30 "$work/log" >&2
        die "libcurl did not build"
    }
    cp "$work/src/lib/.libs/libcurl.a" "$1/lib/"
    mkdir -p "$1/include/curl"
    cp "$work"/src/include/curl/*.h "$1/include/curl/"
    note_source "$1" libcurl.a "$work/src"
    [ ! -f "$work/untested" ] || cp "$work/untested" "$1/untested-curl"
    rm -rf "$work"
}

# Debian 12 has only the sources of llhttp.
build_llhttp() { # directory for the results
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

# Unpacks headers and static libraries from the target's Debian packages into the directory that
# compiler and linker search first, together with the OpenSSL that libcofre.so loads and with
# busybox.
# The cross compiler's own C library gets no security fixes, so programs are linked with the
# one of these packages. That is in a separate directory, because configure scripts link dynamic
# programs.
fetch_cross_libraries() { # directory for the results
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
        die "the libraries for $arch are not available"
    }
    mkdir "$1/bin" "$1/libc"
    for package in "$work"/*.deb; do
        root=$work/$(dpkg-deb -f "$package" Package)
        dpkg -x "$package" "$root"
        [ ! -d "$root/usr/include" ] || [ "${root##*/}" = libc6-dev ] ||
            cp -R "$root/usr/include/." "$1/include/"
        for file in "$root/usr/lib/$CROSS"/*.a "$root/usr/lib/$CROSS"/lib*.so.3 \
            "$root/bin/busybox" "$root/usr/bin/busybox"; do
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

# Prints a hash of everything that determines the built libraries: compiler, versions, flags
# and this file, including its comments.
cache_key() {
    {
        $CC --version
        dpkg-query -W -f='${Version} ${Architecture}\n' "$LLHTTP_PACKAGE"
        echo "$debian $LIB_CFLAGS ${CROSS:+$CROSS_PACKAGES} ${COFRE_SOURCES:-}"
        cat "$here/deploy/deps/libraries.sh"
    } | sha256sum | cut -c1-16
}

# Puts the results of build_NAME into $fresh/NAME, from the cache if it has them.
provide() { # NAME
    kept=$cache/$key-$1
    if [ -d "$kept" ]; then
        cp -Rf "$kept/." "$fresh/$1"
        return
    fi
    mkdir -p "$fresh/$1/lib" "$fresh/$1/include"
    "build_$1" "$fresh/$1"
    # The cache is a convenience: a machine without one works as well. The rename fails if
    # another build was faster.
    { mkdir -p "$cache" && cp -R "$fresh/$1" "$kept.$$" && mv -T "$kept.$$" "$kept"; } \
        2>/dev/null || rm -rf "$kept.$$"
}

build_archives() {
    key=$(cache_key)
    [ ! -f "$BUILD/deps/.key" ] || [ "$(cat "$BUILD/deps/.key")" != "$key" ] ||
        return 0
    fresh=$(mktemp -d)
    # Both at once: a configure script uses only one processor.
    provide mhd &
    mhd=$!
    [ "$debian" != 12 ] || provide llhttp
    provide curl
    wait "$mhd"
    mkdir -p "$BUILD/deps"
    rm -f "$BUILD/deps"/untested-*
    for part in "$fresh"/*; do cp -Rf "$part/." "$BUILD/deps/"; done
    rm -rf "$fresh"
    # Debian 13 has these two, libuv under another name.
    for names in libllhttp.a:libllhttp.a libuv.a:libuv_a.a; do
        [ "$debian" = 12 ] || [ -e "$BUILD/deps/lib/${names#*:}" ] ||
            ln -s "$(realpath "$($CC -B"$BUILD/deps/lib" -print-file-name="${names%:*}")")" \
                "$BUILD/deps/lib/${names#*:}"
    done
    echo "$key" >"$BUILD/deps/.key"
}
