#!/bin/bash
# Pushes the image of `make release`, and a chart that refers to it, to an OCI registry:
#   deploy/release/publish.sh REGISTRY      REGISTRY/cofre:VERSION, REGISTRY/charts/cofre:VERSION
# BUILD is the build directory, and HELM the helm program. PLAIN_HTTP=1 is for a registry without
# TLS. FLAT=1, the default for Docker Hub, is for one that allows only two path components: the
# chart then becomes REGISTRY/cofre-chart:VERSION.
set -euo pipefail

here=$(cd "$(dirname "$0")/../.." && pwd)
version=$(<"$here/VERSION")
image=${BUILD:-$here/build}/release/cofre-$version-image.tar
HELM=${HELM:-helm}
registry=${1:-}
registry=${registry%/}

die() {
    echo "publish: $*" >&2
    exit 1
}

# skopeo would take a first component without a dot or port for a user of its default registry.
[[ $registry =~ ^(localhost|[[:alnum:].-]+(\.[[:alnum:]-]+|:[0-9]+))(/[a-z0-9._-]+)*$ ]] ||
    die "set REGISTRY to HOST[:PORT][/PATH], as in: make publish REGISTRY=registry.example.com/team"
for program in skopeo "$HELM"; do
    command -v "$program" >/dev/null || die "$program is not installed"
done
[[ -f $image ]] || die "$image is missing: run make release first"
skopeo_flags=() helm_flags=()
[[ ${PLAIN_HTTP:-} != 1 ]] || skopeo_flags=(--dest-tls-verify=false) helm_flags=(--plain-http)

# Helm appends the chart's name to the path, and the image already has the name "cofre".
charts=$registry/charts name=cofre
[[ ! $registry =~ ^([a-z0-9-]+\.)?docker\.io(/|$) ]] || : "${FLAT:=1}"
[[ ${FLAT:-} != 1 ]] || charts=$registry name=cofre-chart

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$here/helm/cofre" "$work"
sed -i "s,^  registry: \"\"$,  registry: \"$registry\"," "$work"/cofre/{values,files/defaults}.yaml
sed -i "s/^name: cofre$/name: $name/" "$work/cofre/Chart.yaml"
"$HELM" package "$work/cofre" --destination "$work" >/dev/null

# The image goes first, so that a published chart can always be installed.
skopeo copy --all "${skopeo_flags[@]}" "oci-archive:$image" "docker://$registry/cofre:$version"
"$HELM" push "${helm_flags[@]}" "$work/$name-$version.tgz" "oci://$charts"
echo "Published $registry/cofre:$version. To install the chart, run:"
echo "    helm install cofre oci://$charts/$name --version $version" "${helm_flags[@]}"
