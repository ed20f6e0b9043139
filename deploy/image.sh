#!/bin/sh
# Builds the container image from binaries built on this host, without a registry or network.
#   deploy/image.sh [NAME...]       (default: $COFRE_IMAGE, else
#                               cofre:latest, and cofre:<version>)
# BUILD, COFRE and COFRECTL work as in deploy/release/rootfs.sh.
set -eu

here=$(cd "$(dirname "$0")/.." && pwd)
# An image named in .env is not overwritten, because it may be a release to roll back to.
if [ $# = 0 ] && [ -z "${COFRE_IMAGE:-}" ] &&
    grep -sE '^(export +)?COFRE_IMAGE *= *[^[:space:]]' "$here/.env" | grep -qvE '= *.?cofre(:latest)?[^:[:alnum:]-]*$'
then
    echo "Warning: .env sets COFRE_IMAGE, so Compose will not use this build." \
        "To replace that image, run: deploy/image.sh NAME" >&2
fi
[ $# -gt 0 ] ||
    set -- "${COFRE_IMAGE:-cofre:latest}" "cofre:$(cat "$here/VERSION")"

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
"$here/deploy/release/rootfs.sh" "$context"
# Uses the second stage of the Dockerfile, with the files copied from this directory instead of
# the first stage.
sed -n '/^FROM scratch/,$p' "$here/Dockerfile" |
    sed 's,--from=build ,,; s, /out/, ,' >"$context/Dockerfile"
for name; do
    tags="${tags:-} -t $name"
done
# shellcheck disable=SC2086 # words
docker build -q $tags "$context" >"$context/id" 2>"$context/log" || {
    cat "$context/log" >&2
    exit 1
}
echo "image: $* ($(docker image inspect -f '{{.Size}}' "$1" |
    awk '{ printf "%.1f MB", $1 / 1e6 }'))"
