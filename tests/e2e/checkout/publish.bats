#!/usr/bin/env bats
# What others receive: the published image and chart, license notices, and an installation that
# can be removed.
load ../helper
load ../docker
load ../chart

setup() {
    DIR=$BATS_TEST_TMPDIR
    VERSION=$(<"$ROOT/VERSION")
    cd "$DIR" || return
}

teardown() {
    [ -z "${REGISTRY_PID:-}" ] || kill "$REGISTRY_PID"
    [ -z "${CONTAINER:-}" ] || docker rm -fv "$CONTAINER" >/dev/null
    [ -z "${PULLED:-}" ] || docker rmi "$PULLED" >/dev/null
}

# Sets $ADDRESS.
registry_start() {
    local program
    program=$("$ROOT/tests/lib/peers.sh" docker-registry)
    [ -n "$program" ] || skip "no docker-registry here"
    ADDRESS=127.0.0.1:$(free_port)
    printf '%s\n' 'version: 0.1' "storage: { filesystem: { rootdirectory: $DIR/registry } }" \
        "http: { addr: '$ADDRESS' }" >registry.yml
    "$program" serve registry.yml >registry.log 2>&1 3>&- &
    REGISTRY_PID=$!
    wait_for 20 curl -sf "http://$ADDRESS/v2/"
}

# Skips the build of the release, which release.bats covers.
publish() { # VARIABLE=VALUE...
    make -s -C "$ROOT" -o release BUILD="$DIR" publish "$@"
}

has_notices() { # FILE
    local name
    for name in busybox curl expat glibc jansson libmicrohttpd libuv1 libxcrypt libyaml libzstd \
        lmdb nghttp2 openssl protobuf-c zlib; do
        grep "^This software contains $name " "$1" || return
    done
    grep -x 'Relinking with a modified library' "$1" && grep 'Version 2.1, February 1999' "$1"
}

@test "make publish: the chart in the registry names an image that runs, and has its notices" {
    need_docker
    need_helm
    command -v skopeo >/dev/null || skip "no skopeo here"
    registry_start
    mkdir release
    "$ROOT/deploy/release/oci.sh" "release/cofre-$VERSION-image.tar" "$(dpkg --print-architecture)=$BUILD"
    run ! publish REGISTRY="$ADDRESS/team"
    has "$output" "HTTP response to HTTPS client"
    publish REGISTRY="$ADDRESS/team" PLAIN_HTTP=1

    PULLED=$(HELM_CACHE_HOME=$DIR/cache CHART=oci://$ADDRESS/team/charts/cofre \
        render --plain-http --version "$VERSION" | sed -n 's/^ *image: //p' | sort -u)
    is "$ADDRESS/team/cofre:$VERSION" "$PULLED"
    CONTAINER=$(docker run -d --network none "$PULLED")
    wait_for 30 docker exec "$CONTAINER" cofrectl put greeting hello
    docker exec "$CONTAINER" cat /usr/share/doc/cofre/copyright >notices
    has_notices notices
    grep '^This software contains ca-certificates ' notices

    run -0 publish REGISTRY="$ADDRESS/flat" PLAIN_HTTP=1 FLAT=1
    has "$output" "helm install cofre oci://$ADDRESS/flat/cofre-chart "
    is "flat/cofre flat/cofre-chart" "$(curl -sf "http://$ADDRESS/v2/_catalog" | grep -o 'flat/[^"]*' | xargs)"
    # The name of the chart must not change the names of the volumes, or the selectors.
    is "$(render --set "image.registry=$ADDRESS/flat" | grep -vE '^#|helm.sh/chart')" \
        "$(HELM_CACHE_HOME=$DIR/cache CHART=oci://$ADDRESS/flat/cofre-chart \
            render --plain-http --version "$VERSION" | grep -vE '^#|helm.sh/chart|^(Pulled|Digest):')"
}

@test "make publish uses two path components on Docker Hub" {
    mkdir release bin
    touch "release/cofre-$VERSION-image.tar"
    printf '#!/bin/sh\necho "$*" >>calls\n' | tee bin/skopeo >bin/helm
    chmod +x bin/*
    PATH=$DIR/bin:$PATH HELM=helm BUILD=$DIR "$ROOT/deploy/release/publish.sh" docker.io/team
    grep "^copy .* docker://docker.io/team/cofre:$VERSION$" calls
    grep "^push .*/cofre-chart-$VERSION.tgz oci://docker.io/team$" calls
}

@test "make publish needs a registry's host name" {
    local registry
    for registry in '' team oci://127.0.0.1:1; do
        run ! publish REGISTRY="$registry"
        has "$output" "set REGISTRY to HOST"
    done
}

@test "the package and the archive have the notices of all linked libraries" {
    "$ROOT/deploy/release/package.sh" "$DIR"
    dpkg-deb -x cofre_*.deb package
    has_notices package/usr/share/doc/cofre/copyright
    tar -xzOf cofre-*.tar.gz --wildcards '*/copyright' | cmp - package/usr/share/doc/cofre/copyright
}

@test "make uninstall removes what make install has installed, and nothing else" {
    local places=(DESTDIR="$DIR/root" PREFIX=/opt LIBDIR=/opt/lib64 PYTHON_DIR=/python)
    make_here "${places[@]}" install
    has_notices root/opt/share/doc/cofre/copyright
    /usr/bin/python3 -m compileall -q root/python
    touch root/opt/bin/cofre-own root/opt/lib/cofre/data
    make -s -C "$ROOT" BUILD="$DIR/unbuilt" "${places[@]}" uninstall
    is "root/opt/bin/cofre-own root/opt/lib/cofre root/opt/lib/cofre/data" \
        "$(find root ! -type d -o -name '*cofre*' | sort | xargs)"
    [ ! -e unbuilt ]
}
