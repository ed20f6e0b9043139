#!/usr/bin/env bats
# The README's commands on minimal systems of debootstrap: Debian 12 with the package sources of
# its cloud images, Debian 13, the Dockerfile, and SYSTEM_LIBS. To save time, all files are
# compiled only once here, without optimization, and the other builds reuse objects.
load ../helper
load ../docker

setup_file() {
    [ "$(id -u)" = 0 ] && command -v debootstrap >/dev/null ||
        skip "debootstrap is missing, or this is not root"
    DIR=$(mktemp -d "$BATS_FILE_TMPDIR/systems.XXXXXX")
    TAG=${DIR##*.}
    TAG=e2e${TAG,,}
    # shellcheck disable=SC2016 # apt expands it
    MIRROR=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n 1)
    [[ $MIRROR != mirror+file:* ]] || MIRROR=$(grep -om1 '^http[^[:space:]]*' "$(sed 's,.*:,,; s,/$,,' <<<"$MIRROR")")
    export DIR TAG MIRROR COFRE_IMAGE=cofre-e2e:$TAG
    name_project
    # A copy, because a file that another test writes into the tree would invalidate Docker's cache.
    mkdir "$DIR/tree"
    tar -C "$ROOT" -c --exclude=./build --exclude=./.git --exclude=./tests . | tar -C "$DIR/tree" -x
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    [ ! -e "$DIR/bin" ] || "$DIR/tree/deploy/up.sh" clean-data
    docker rm -fv "$TAG" >/dev/null 2>&1 || true
    docker rmi -f "$COFRE_IMAGE"{,-build,-base} >/dev/null 2>&1 || true
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || tail -n 30 "$DIR/log" | cut -c1-300
}

make_root() { # SUITE
    debootstrap --variant=minbase --include=make,ca-certificates "$1" "$DIR/$1" "$MIRROR" >"$DIR/log" 2>&1
    # Debian's images also have these settings: no sync after each file, no manuals.
    printf '%s\n' force-unsafe-io "path-exclude /usr/share/"{doc,man,locale}"/*" \
        >"$DIR/$1/etc/dpkg/dpkg.cfg.d/image"
    # The root uses this machine's mirror, and so needs its settings for that.
    apt-config dump | grep -E '^Acquire::(Check-|https?::Proxy)' >"$DIR/$1/etc/apt/apt.conf.d/mirror" || true
    cp -a "$DIR/tree" "$DIR/$1/src"
}

# Runs commands in the checkout of a root; their processes end with them. OFFLINE=1: with only a
# loopback interface; AS=UID:GID: as this user.
in_root() { # SUITE COMMANDS
    # shellcheck disable=SC2016 # for the inner shell
    unshare --mount --pid --fork ${OFFLINE:+--net} sh -ec \
        '[ -z "$3" ] || ip link set lo up
        mount -t proc proc "$0/proc"
        exec chroot --userspec="$2" "$0" env -i -C /src HOME=/root PATH=/usr/sbin:/usr/bin sh -ec "$1"' \
        "$DIR/$1" "$2" "${AS:-0:0}" "${OFFLINE:-}" 2>&1 3>&- </dev/null | tee "$DIR/log"
    return "${PIPESTATUS[0]}"
}

FIRST_PUT='make up && build/cofrectl put greeting hello && build/cofrectl get greeting --print-value-only'

@test "Debian 12 with mirror+file sources: make, make up, and the first put" {
    local root=$DIR/bookworm cache=${XDG_CACHE_HOME:-$HOME/.cache}/cofre/deps
    grep -q '^12\.' /etc/debian_version || skip "it reuses the objects of a Debian 12"
    make_root bookworm
    mkdir -p "$root/etc/apt/mirrors" "$root/src/build" "$root/root/.cache/cofre/deps"
    echo "$MIRROR" >"$root/etc/apt/mirrors/debian.list"
    rm "$root/etc/apt/sources.list"
    printf '%s\n' 'Types: deb deb-src' 'URIs: mirror+file:///etc/apt/mirrors/debian.list' \
        'Suites: bookworm' 'Components: main' >"$root/etc/apt/sources.list.d/debian.sources"
    cp -a "$BUILD"/{gen,rel} "$root/src/build/"
    rm "$root"/src/build/rel/{libadmin.a,node/api/admin/*.o}
    # libmicrohttpd is fetched and built, because it comes from another release.
    cp -R "$cache/$(<"$BUILD/deps/.key")"-{curl,llhttp} "$root/root/.cache/cofre/deps/" || true
    has "$(in_root bookworm 'make -j2')" "building libmicrohttpd"
    is hello "$(OFFLINE=1 in_root bookworm "$FIRST_PUT" | tail -n 1)"
    rm -rf "$root"
}

@test "Debian 13: the packages and libraries of make" {
    make_root trixie
    in_root trixie 'make deps && apt-get clean && rm -r build' >/dev/null
    touch "$DIR/has-trixie"
}

files_of() { # IMAGE
    docker create --name "$TAG" "$1" >/dev/null
    docker export "$TAG" | tar -t | grep -E '^(bin|etc|opt|usr|var/lib)/.*[^/]$' |
        grep -vE '^etc/(hostname|hosts|mtab|resolv.conf)$' | sort
    docker rm -v "$TAG" >/dev/null
}

# The base is the root of the previous test. It already has the packages, because installing them
# takes twenty minutes with a Docker engine that has no overlay file system.
@test "a machine that cannot build: make up builds the Dockerfile, on Debian 13" {
    local command from_sources
    need_compose
    [ -e "$DIR/has-trixie" ]
    tar -C "$DIR/trixie" --exclude=./src -c . | docker import - "$COFRE_IMAGE-base"
    mkdir "$DIR/bin"
    cat >"$DIR/bin/docker" <<SH
#!/bin/sh
[ "\$1" != build ] || { shift; set -- build --network none --build-arg BASE=$COFRE_IMAGE-base \\
    --build-arg 'CFLAGS=-O0 -g0' "\$@"; }
exec $(command -v docker) "\$@"
SH
    # A user other than root, on a system without the packages.
    printf '#!/bin/sh\necho 1000\n' >"$DIR/bin/id"
    printf '#!/bin/sh\nexit 1\n' >"$DIR/bin/dpkg-query"
    chmod +x "$DIR/bin"/*
    cd "$DIR/tree"
    PATH=$DIR/bin:$PATH env -u MAKEFLAGS -u BUILD make up COMMIT=0123abc >"$DIR/log" 2>&1
    [ ! -e build ]
    run ! grep -E ': warning: ' "$DIR/log"
    command=$(sed -n 's/^    \(.* exec\) \(.* put greeting hello\)$/\1 -T \2/p' "$DIR/log")
    is OK "$($command)"
    deploy/up.sh clean-data
    # Docker has this stage in its cache.
    "$DIR/bin/docker" build -q --build-arg COMMIT=0123abc --target build -t "$COFRE_IMAGE-build" .
    docker create --name "$TAG" "$COFRE_IMAGE-build" true
    docker cp "$TAG:/build" "$DIR/built"
    docker rm -v "$TAG"
    from_sources=$(files_of "$COFRE_IMAGE")
    docker rmi "$COFRE_IMAGE"
    "$ROOT/deploy/image.sh" "$COFRE_IMAGE"
    is "$(files_of "$COFRE_IMAGE")" "$from_sources"
}

@test "SYSTEM_LIBS: names missing libraries; builds and installs without root and network" {
    local src=$DIR/trixie/src
    [ -e "$DIR/has-trixie" ]
    mkdir "$src/build"
    if [ -d "$DIR/built" ]; then
        cp -a "$DIR/built"/{gen,rel} "$src/build/"
        rm "$src"/build/rel/{libadmin.a,node/api/admin/*.o}
    fi
    chown -R 1000:1000 "$src"
    AS=1000:1000 OFFLINE=1 run ! in_root trixie 'make SYSTEM_LIBS=1'
    has "$output" "cannot find these libraries: libmicrohttpd>=1.0.0 libcurl."
    in_root trixie 'apt-get install -y --no-install-recommends libmicrohttpd-dev libcurl4-openssl-dev' >/dev/null
    export AS=1000:1000 OFFLINE=1
    in_root trixie 'CFLAGS="-O0 -DOWN_FLAG" make -j2 V=1 SYSTEM_LIBS=1 CC=cc CPPFLAGS=-DOWN_MACRO \
        LDFLAGS=-Wl,-rpath,/own all install DESTDIR=/src/to PREFIX=/usr LIBDIR=/usr/lib64' >/dev/null
    grep -qE '^cc -DOWN_MACRO .*-DOWN_FLAG.* -c node/api/admin/port.c' "$DIR/log"
    run ! grep -F -e -Werror "$DIR/log"
    run -0 readelf -d "$src/to/usr/bin/cofre"
    has "$output" libmicrohttpd.so
    has "$output" "[/own]"
    is hello "$(in_root trixie "$FIRST_PUT" | tail -n 1)"
    cp "$ROOT/tests/library/small.c" "$src/"
    is hello "$(in_root trixie 'make up >/dev/null
        export PKG_CONFIG_PATH=to/usr/lib64/pkgconfig LD_LIBRARY_PATH=to/usr/lib64
        cc small.c $(pkg-config --define-variable=prefix=to/usr --cflags --libs cofre) -o small
        ./small 127.0.0.1:2379')"
}
