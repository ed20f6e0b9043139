#!/bin/sh
# The image's curl, for health checks that were written for images with the real one. It
# sends one GET request, and fails on an HTTP error even without --fail.
set -eu

refuse() {
    echo "curl: $1. This image has only a stand-in for curl: use" \
        "\`etcdctl endpoint health\` as the health check, or wget" >&2
    exit 2
}

url='' output=- seconds=30
while [ $# -gt 0 ]; do
    case $1 in
    -o | --output) output=${2:?} && shift ;;
    -m | --max-time | --connect-timeout) seconds=${2:?} && shift ;;
    -X | --request) [ "${2:-}" = GET ] || refuse "$1 ${2:-} is not supported" && shift ;;
    -XGET | --fail | --fail-with-body | --silent | --show-error | --location | --insecure) ;;
    -*[!fsSLk]*) refuse "$1 is not supported" ;;
    -?*) ;;
    https://*) refuse "https:// is not supported" ;;
    *)
        [ -z "$url" ] || refuse "only one URL is supported"
        url=$1
        ;;
    esac
    shift
done
[ -n "$url" ] || refuse "no URL is given"
case $url in
http://*) ;;
*) url=http://$url ;;
esac
exec timeout "$seconds" wget -q -Y off -O "$output" "$url"
