#!/bin/bash
# Pushes the image of `make release`, and a chart that refers to it, to an OCI registry:
#   deploy/release/publish.sh REGISTRY      REGISTRY/cofre:VERSION, REGISTRY/charts/cofre:VERSION
# BUILD is the build directory, and HELM the helm program. PLAIN_HTTP=1 is for a registry without
# TLS.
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

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$here/helm/cofre" "$work"
sed -i "s,^  registry: \"\"$,  registry: \"$registry\"," "$work"/cofre/{values,files/defaults}.yaml
"$HELM" package "$work/cofre" --destination "$work" >/dev/null

# The image goes first, so that a published chart can always be installed.
skopeo copy --all "${skopeo_flags[@]}" "oci-archive:$image" "docker://$registry/cofre:$version"
"$HELM" push "${helm_flags[@]}" "$work/cofre-$version.tgz" "oci://$registry/charts"
echo "Published $registry/cofre:$version. To install the chart, run:"
echo "    helm install cofre oci://$registry/charts/cofre --version $version" "${helm_flags[@]}"
