#!/usr/bin/env bats
# The files of `make release`: complete for two architectures, and reproducible in any folder.
load ../helper

# A release links its programs anew, while other tests use those in $BUILD. Links
# to its objects save compiling them again.
setup_file() {
    # Builds everything first: the linked objects would not be rebuilt after a change of a
    # header.
    make_here all libraries
    OWN=$(mktemp -d "$BUILD/release-XXXX")
    export OWN
    cp -al "$BUILD"/{deps,gen,rel,pic} "$OWN/"
    if [ "$(uname -m)" = x86_64 ]; then
        make -C "$ROOT" -s BUILD="$BUILD" arm64-programs
        cp -al "$BUILD/arm64-tests" "$OWN/arm64"
    fi
    # The tree may have uncommitted changes, so the time of the release is given.
    export SOURCE_DATE_EPOCH=1700000000
    export RELEASE=$OWN/release
    VERSION=$(<"$ROOT/VERSION")
    export VERSION
    "$ROOT/deploy/deps.sh" release || skip "rpm or jq is missing"
    make -C "$ROOT" -s BUILD="$OWN" OLD_LIBRARIES=1 release
}

teardown_file() {
    rm -rf "$OWN"
}

@test "packages, archives, an image and a list, with their checksums" {
    cd "$RELEASE"
    is "SHA256SUMS cofre-$VERSION-1.aarch64.rpm cofre-$VERSION-1.x86_64.rpm \
cofre-$VERSION-image.tar cofre-$VERSION-linux-amd64.tar.gz \
cofre-$VERSION-linux-arm64.tar.gz cofre-$VERSION-py3-none-manylinux_aarch64.whl \
cofre-$VERSION-py3-none-manylinux_x86_64.whl cofre-$VERSION.spdx.json \
cofre-dev_${VERSION}_amd64.deb cofre-dev_${VERSION}_arm64.deb \
cofre_${VERSION}_amd64.deb cofre_${VERSION}_arm64.deb \
libcofre0_${VERSION}_amd64.deb libcofre0_${VERSION}_arm64.deb \
python3-cofre_${VERSION}_all.deb" "$(LC_ALL=C; echo * | sed 's/linux_[0-9_]*_/linux_/g')"
    is 15 "$(sha256sum -c SHA256SUMS | grep -c ': OK$')"
    is arm64 "$(dpkg-deb -f "cofre_${VERSION}_arm64.deb" Architecture)"
    local program
    for program in bin/cofre bin/cofrectl lib/cofre/busybox; do
        tar -xzOf "cofre-$VERSION-linux-arm64.tar.gz" \
            "cofre-$VERSION-linux-arm64/$program" >"$BATS_TEST_TMPDIR/program"
        has "$(readelf -h "$BATS_TEST_TMPDIR/program")" AArch64
        tar -xzOf "cofre-$VERSION-linux-amd64.tar.gz" \
            "cofre-$VERSION-linux-amd64/$program" >"$BATS_TEST_TMPDIR/program"
        has "$(readelf -h "$BATS_TEST_TMPDIR/program")" X86-64
    done
}

# The library's OpenSSL is in the bill of materials, like that of the programs.
@test "the client library: for both machines, in packages and in a wheel" {
    local pair arch machine library to=$BATS_TEST_TMPDIR
    for pair in arm64:AArch64:aarch64 amd64:X86-64:x86_64; do
        IFS=: read -r arch machine pair <<<"$pair"
        mkdir "$to/$arch"
        dpkg-deb -x "$RELEASE/libcofre0_${VERSION}_$arch.deb" "$to/$arch"
        dpkg-deb -x "$RELEASE/cofre-dev_${VERSION}_$arch.deb" "$to/$arch"
        python3 -m zipfile -e "$RELEASE"/cofre-*_"$pair".whl "$to/$arch"
        for library in "$to/$arch"/{usr/lib,cofre}/libcofre.so.0; do
            has "$(readelf -h "$library")" "$machine"
        done
        has "$(readelf -h "$to/$arch/usr/lib/libcofre.a")" "$machine"
        [ -e "$to/$arch/usr/lib/libcofre.so" ]
        [ -e "$to/$arch/usr/share/man/man3/cofre_put.3.gz" ]
    done
    while read -r library; do
        jq -e --arg name "$library" 'any(.packages[]; .name == $name)' \
            "$RELEASE/cofre-$VERSION.spdx.json"
    done < <(sed -n 's/^This software contains \([^ ]*\) .*/\1/p' "$to"/*/cofre-*.dist-info/LICENSE)
}

# Each blob has the digest that names it, from the index down to the layers.
@test "the image: for both machines, as the Dockerfile says" {
    local image=$BATS_TEST_TMPDIR/image arch manifest config digest
    mkdir "$image"
    tar -C "$image" -xf "$RELEASE/cofre-$VERSION-image.tar"
    cd "$image/blobs/sha256"
    for digest in *; do
        is "$digest" "$(sha256sum <"$digest" | cut -d' ' -f1)"
    done
    blob() { # DESCRIPTOR: its file
        local file
        file=$(jq -r '.digest | sub("sha256:"; "")' <<<"$1")
        is "$(jq .size <<<"$1")" "$(stat -c %s "$file")" >&2
        cat "$file"
    }
    blob "$(jq '.manifests[0]' "$image/index.json")" >"$image/index"
    is "amd64 arm64" "$(jq -r '.manifests[].platform.architecture' \
        "$image/index" | xargs)"
    for arch in amd64 arm64; do
        manifest=$(blob "$(jq --arg arch $arch '.manifests[] |
            select(.platform.architecture == $arch)' "$image/index")")
        config=$(blob "$(jq .config <<<"$manifest")")
        is '["/usr/local/bin/cofre-run"]' "$(jq -c .config.Cmd <<<"$config")"
        is "/var/lib/cofre" "$(jq -r .config.WorkingDir <<<"$config")"
        is 10001 "$(blob "$(jq '.layers[1]' <<<"$manifest")" |
            tar -tzv --numeric-owner | grep ' var/lib/cofre/$' |
            sed 's,.* \([0-9]*\)/.*,\1,')"
        blob "$(jq '.layers[0]' <<<"$manifest")" |
            tar -xzO usr/local/bin/cofre | cmp - \
            <(tar -xzO "cofre-$VERSION-linux-$arch/bin/cofre" \
                <"$RELEASE/cofre-$VERSION-linux-$arch.tar.gz")
    done
}

@test "the image: skopeo and a Docker engine read it" {
    local archive=$RELEASE/cofre-$VERSION-image.tar tried=
    if command -v skopeo >/dev/null; then
        tried=1
        is arm64 "$(skopeo --override-arch arm64 inspect "oci-archive:$archive" |
            jq -r .Architecture)"
    fi
    if docker info >/dev/null 2>&1; then
        tried=1
        local name=localhost/e2e-release-$RANDOM:1
        IMAGE=$name "$ROOT/deploy/release/oci.sh" "$BATS_TEST_TMPDIR/image.tar" \
            "amd64=$OWN"
        docker load -i "$BATS_TEST_TMPDIR/image.tar"
        run docker run --rm "$name-amd64" cofre --version
        docker rmi -f "$name-amd64" >/dev/null
        has "$output" "etcd Version"
    fi
    [ -n "$tried" ] || skip "neither skopeo nor a Docker engine here"
}

@test "the list names what is linked in, its version and its terms" {
    local list=$RELEASE/cofre-$VERSION.spdx.json
    is SPDX-2.3 "$(jq -r .spdxVersion "$list")"
    # The versions for the two architectures may differ.
    has "$(jq -r '.packages[] | select(.name == "openssl") |
        "\(.versionInfo) \(.licenseDeclared)"' "$list")" \
        "$(dpkg-query -W -f '${source:Version}' libssl-dev) Apache-2.0"
    local name
    for name in curl expat glibc jansson libmicrohttpd libuv1 libyaml lmdb nghttp2 \
        protobuf-c zlib libzstd busybox; do
        jq -e --arg name $name 'any(.packages[]; .name == $name)' "$list"
    done
    # All ids are unique, and every referenced id exists.
    jq -e '([.SPDXID] + [.packages[].SPDXID]) as $ids |
        ($ids | length) == ($ids | unique | length) and
        all(.relationships[] | .spdxElementId, .relatedSpdxElement;
            IN($ids[]))' "$list"
    jq -e '[.hasExtractedLicensingInfos[].licenseId] as $texts |
        all(.packages[].licenseDeclared | select(startswith("LicenseRef"));
            IN($texts[]))' "$list"
}

@test "manual pages without a warning, and completions where each shell looks" {
    local package=$BATS_TEST_TMPDIR/package page
    dpkg-deb -x "$RELEASE/cofre_${VERSION}_arm64.deb" "$package"
    cd "$package/usr/share"
    [ -s bash-completion/completions/cofrectl ]
    [ -s zsh/vendor-completions/_cofrectl ]
    [ -s fish/vendor_completions.d/cofrectl.fish ]
    has "$(rpm -qpl "$RELEASE/cofre-$VERSION-1.x86_64.rpm")" \
        /usr/share/zsh/site-functions/_cofrectl
    for page in man8/cofre.8 man8/cofre-start.8 man1/cofrectl.1; do
        zcat "man/$page.gz" >"$BATS_TEST_TMPDIR/${page##*/}"
        ! command -v mandoc || mandoc -Tlint "$BATS_TEST_TMPDIR/${page##*/}"
    done
    zcat man/man8/cofre.8.gz | grep -F 'data\-dir'
    zcat man/man1/cofrectl.1.gz | grep -F '.SS cofrectl snapshot restore'
}

@test "builds in different folders are identical" {
    local copy=$BATS_TEST_TMPDIR/elsewhere/tree
    mkdir -p "$copy"
    cd "$ROOT"
    git ls-files -co --exclude-standard | tar -cT - | tar -x -C "$copy"
    # All objects have the same flags, so only three modules are compiled again, among them those
    # with generated files. No other object can depend on the folder or the time.
    run ! grep -lF "$ROOT" "$OWN"/{rel,pic}/*.a
    run ! grep -rE '__(DATE|TIME|TIMESTAMP)__' node client
    mkdir "$copy/build"
    cp -a "$OWN"/{deps,gen,rel,pic} "$copy/build/"
    rm -r "$copy"/build/{gen/ui,{rel,pic}/{*.a,gen,node/base/*.o},rel/node/api/admin}
    # Builds one architecture, because the steps for the other one are the same.
    make -C "$copy" -s BUILD=build COMMIT="$(git rev-parse --short=12 HEAD)" ARCHS=amd64 OLD_LIBRARIES=1 release
    diff <(grep 'x86_64\|amd64' "$RELEASE/SHA256SUMS") \
        <(grep 'x86_64\|amd64' "$copy/build/release/SHA256SUMS")
}
