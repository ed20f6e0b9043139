#!/bin/sh
# A minimal curl substitute, for health checks written for images that include the real curl. It
# sends one GET request, and fails on an HTTP error even without --fail.
set -eu

refuse() {
    echo "curl: $1. This image includes only a minimal curl substitute; use" \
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
[ -n "$url" ] || refuse "no URL specified"
case $url in
http://*) ;;
*) url=http://$url ;;
esac
exec timeout "$seconds" wget -q -Y off -O "$output" "$url"
