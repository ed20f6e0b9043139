# Installation of the build's packages on a machine where another process
# installs packages at the same time.

load ../helper

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    mkdir bin
    # No package is installed, and the second attempt to update the lists
    # succeeds.
    printf '#!/bin/sh\nexit 1\n' >bin/dpkg-query
    cat >bin/apt-get <<'APT'
#!/bin/sh
echo "$*" >>calls
case $* in *update*) ;; *) exit 0 ;; esac
[ "$(grep -c update calls)" != 1 ] || {
    echo "E: Could not get lock /var/lib/apt/lists/lock." >&2
    exit 100
}
APT
    chmod +x bin/*
}

@test "packages wait until another program has refreshed the lists" {
    [ "$(id -u)" = 0 ] || skip "only root installs packages"
    PATH=$PWD/bin:$PATH run "$ROOT/deploy/deps.sh" test
    echo "$output"
    [ "$status" = 0 ]
    [[ $output == *"waiting for another process to finish updating the package lists"* ]]
    [ "$(grep -c update calls)" = 2 ]
    [[ $(tail -n 1 calls) == *install* ]]
}

@test "a linked library with a newer version is reported, and refused for a release" {
    cat >bin/apt-cache <<'APT'
#!/bin/sh
for package; do
    [ "$package" = policy ] || printf '%s:\n  Installed: 1.0-1\n  Candidate: 1.0-%s\n' \
        "$package" "$(cat "newer-$package" 2>/dev/null || echo 1)"
done
APT
    chmod +x bin/apt-cache
    PATH=$PWD/bin:$PATH
    is "" "$("$ROOT/deploy/deps.sh" outdated 2>&1)"
    echo 2 >newer-libssl-dev
    run "$ROOT/deploy/deps.sh" outdated
    is 1 "$status"
    has "$output" "cofre is linked with libssl-dev 1.0-1, but 1.0-2 is available with bug fixes"
    has "$output" "apt-get install --only-upgrade libssl-dev && make"
}

@test "a libmicrohttpd that is not the tested one is unpatched, reported, and refused for a release" {
    local source=libmicrohttpd-9.9/src/microhttpd
    grep -q '^1[23]\.' /etc/debian_version || skip "not Debian 12 or 13"
    # A source package whose library is the text of the file that gets the patch.
    mkdir -p "$source/.libs" libmicrohttpd-9.9/src/include debian
    echo '  memset (' | tee "$source/memorypool.c" >libmicrohttpd-9.9/src/include/microhttpd.h
    printf 'libmicrohttpd.la:\n\tcp memorypool.c .libs/libmicrohttpd.a\n' >"$source/Makefile"
    ln -s /bin/true libmicrohttpd-9.9/configure
    echo 'libmicrohttpd (9.9-1) unstable; urgency=low' >debian/changelog
    tar -czf libmicrohttpd_9.9.orig.tar.gz libmicrohttpd-9.9
    tar -cJf libmicrohttpd_9.9-1.debian.tar.xz debian
    rm bin/dpkg-query
    printf '#!/bin/sh\ncase $* in *=*) exit 100 ;; *source*) cp "%s"/libmicrohttpd_* . ;; esac\n' \
        "$PWD" >bin/apt-get
    mkdir -p cofre/deps
    cp -R "${XDG_CACHE_HOME:-$HOME/.cache}/cofre/deps/$(<"$BUILD/deps/.key")"-[cl]* cofre/deps/ ||
        skip "the other libraries are not in the cache"
    export BUILD=$PWD/build
    XDG_CACHE_HOME=$PWD PATH=$PWD/bin:$PATH run -0 "$ROOT/deploy/deps.sh"
    has "$output" "libmicrohttpd 9.9-1 is not the tested version"
    cmp "$source/memorypool.c" build/deps/lib/libmicrohttpd.a
    run -1 "$ROOT/deploy/deps.sh" outdated
    has "$output" "is not the tested version"
}

@test "Debian 13 falls back to its own libmicrohttpd if the mirror lacks the later releases" {
    mkdir -p libmicrohttpd-1.0.1 debian work
    tar -czf libmicrohttpd_1.0.1.orig.tar.gz libmicrohttpd-1.0.1
    tar -cJf libmicrohttpd_1.0.1-4.debian.tar.xz debian
    unpack() ( # DEBIAN
        # shellcheck disable=SC2034,SC2317 # libraries.sh uses them
        {
            debian=$1 SUITES="forky sid"
            die() { echo "$*" && exit 1; }
            private_apt() { mkdir -p "$1/apt" && echo "$SUITES" >"$1/apt/suites"; }
        }
        . "$ROOT/deploy/deps/libraries.sh"
        # shellcheck disable=SC2317
        download_source() { [ -z "$(<"$1/apt/suites")" ] && cp libmicrohttpd_* "$1"; }
        mkdir -p work/apt && touch work/apt/log
        unpack_source "$PWD/work" libmicrohttpd "$MHD_VERSION" "$MHD_ORIG" "$MHD_ORIG_SHA256" \
            "$MHD_DEBIAN" "$MHD_DEBIAN_SHA256"
    )
    run -1 unpack 12
    has "$output" "was not found"
    run -0 unpack 13
    [ -d work/src/debian ]
}
