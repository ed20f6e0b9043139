#!/bin/bash
# Builds a multi-architecture image archive in OCI image layout 1.0, without a container engine or
# network access:
#   deploy/release/oci.sh FILE ARCH=BUILD...    deploy/release/oci.sh image.tar amd64=build arm64=build/arm64
# skopeo, podman and newer Docker engines load the image of their architecture from it, under
# the name IMAGE (default: localhost/cofre:VERSION). Older engines read manifest.json, which
# has no architectures. Therefore the names in it end in "-amd64" and "-arm64".
set -euo pipefail

here=$(cd "$(dirname "$0")/../.." && pwd)
file=${1:?usage: deploy/release/oci.sh FILE ARCH=BUILD...}
shift
IMAGE=${IMAGE:-localhost/cofre:$(<"$here/VERSION")}
epoch=$("$here/deploy/release/epoch.sh")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
mkdir -p "$work/layout/blobs/sha256"

# Moves a file to its place in the layout and prints its descriptor.
blob() { # FILE MEDIA-TYPE
    local sum size
    sum=$(sha256sum <"$1" | cut -d' ' -f1)
    size=$(stat -c %s "$1")
    mv "$1" "$work/layout/blobs/sha256/$sum"
    jq -nc --arg type "application/vnd.oci.image.$2" --arg sum "$sum" \
        --argjson size "$size" \
        '{mediaType: $type, digest: "sha256:\($sum)", size: $size}'
}

# Prints the second stage of the Dockerfile, which defines the image. Each COPY becomes a layer.
stage() {
    sed -n '/^FROM scratch/,$p' "$here/Dockerfile" | grep -E '^[A-Z]+ '
}

# Writes the files of a COPY line as a tar archive: the contents of /out/... in their target
# directory.
layer() { # ROOTFS WORD...
    local rootfs=$1 owner=0:0 from to
    shift
    while [[ $1 == --* ]]; do
        [[ $1 != --chown=* ]] || owner=${1#*=}
        shift
    done
    from=$rootfs/${1#/out/} to=${2#/}
    (cd "$from" && find . -mindepth 1 -maxdepth 1 -printf '%P\n') |
        LC_ALL=C sort |
        tar -C "$from" --sort=name --format=gnu --numeric-owner --mtime="@$epoch" \
            --owner="${owner%:*}" --group="${owner#*:}" \
            --transform="flags=rh;s,^,$to," -c -T -
}

config() { # the layers' ids on stdin; ARCH
    local line word
    stage | while read -r word line; do
        case $word in
        ENV) jq -nc --arg v "$line" '{Env: [$v]}' ;;
        WORKDIR) jq -nc --arg v "$line" '{WorkingDir: $v}' ;;
        VOLUME) jq -nc --arg v "$line" '{Volumes: {($v): {}}}' ;;
        EXPOSE) jq -nc --arg v "$line" \
            '{ExposedPorts: ($v | split(" ") | map({("\(.)/tcp"): {}}) | add)}' ;;
        CMD) jq -nc --argjson v "$line" '{Cmd: $v}' ;;
        FROM | COPY) ;;
        *) echo "oci: unsupported Dockerfile instruction: $word" >&2 && return 1 ;;
        esac
    done >"$work/settings"
    jq -Rnc --arg arch "$1" --argjson epoch "$epoch" --slurpfile all "$work/settings" '
        {created: ($epoch | todate), architecture: $arch, os: "linux",
         config: (reduce $all[] as $one ({};
             . * $one + {Env: ((.Env // []) + ($one.Env // []))})),
         rootfs: {type: "layers", diff_ids: [inputs]}}'
}

for pair; do
    arch=${pair%%=*}
    build=$(cd "${pair#*=}" && pwd)
    busybox=$build/deps/bin/busybox
    [[ -f $busybox ]] || busybox=/bin/busybox
    BUILD=$build BUSYBOX=$busybox "$here/deploy/release/rootfs.sh" "$work/out"
    : >"$work/layers"
    : >"$work/ids"
    while read -ra words; do
        layer "$work/out" "${words[@]:1}" >"$work/layer"
        echo "sha256:$(sha256sum <"$work/layer" | cut -d' ' -f1)" >>"$work/ids"
        gzip -n9 "$work/layer"
        blob "$work/layer.gz" layer.v1.tar+gzip >>"$work/layers"
    done < <(stage | grep ^COPY)
    config "$arch" <"$work/ids" >"$work/config"
    blob "$work/config" config.v1+json >"$work/config-blob"
    jq -c --slurpfile layers "$work/layers" \
        '{schemaVersion: 2, mediaType: "application/vnd.oci.image.manifest.v1+json",
          config: ., layers: $layers}' "$work/config-blob" >"$work/manifest"
    blob "$work/manifest" manifest.v1+json |
        jq -c --arg arch "$arch" '. + {platform: {architecture: $arch, os: "linux"}}' \
            >>"$work/manifests"
    jq -c --slurpfile layers "$work/layers" --arg name "$IMAGE-$arch" '
        def path: "blobs/" + (.digest | sub(":"; "/"));
        {Config: path, RepoTags: [$name], Layers: ($layers | map(path))}' \
        "$work/config-blob" >>"$work/old"
done
jq -sc '{schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json",
    manifests: .}' "$work/manifests" >"$work/index"
blob "$work/index" index.v1+json | jq -c --arg name "$IMAGE" '{schemaVersion: 2,
    manifests: [. + {annotations: {"org.opencontainers.image.ref.name": $name,
        "io.containerd.image.name": $name}}]}' >"$work/layout/index.json"
jq -sc . "$work/old" >"$work/layout/manifest.json"
echo '{"imageLayoutVersion":"1.0.0"}' >"$work/layout/oci-layout"
tar -C "$work/layout" --sort=name --format=gnu --owner=0 --group=0 --numeric-owner \
    --mtime="@$epoch" -cf "$file" blobs index.json manifest.json oci-layout
echo "image: $file"
