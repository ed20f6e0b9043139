#!/bin/sh
# Generates the man pages for the client library from the comments in its headers:
#   deploy/release/manuals_library.sh DIR      writes cofre(3) and a page for each function to
#                                              DIR, a man3 directory
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
folder=${1:?usage: deploy/release/manuals_library.sh DIR}
heading="$(date -u -d "@$("$here/deploy/release/epoch.sh")" +%F) \"cofre $(cat "$here/VERSION")\" \"\""
umask 022
rm -rf "$folder"
mkdir -p "$folder"
pages=$(mktemp)
trap 'rm -f "$pages"' EXIT

header() { # HEADER [is_overview=1]
    awk -v folder="$folder" -v heading="$heading" -v include="$1" -v "${2:-is_overview=}" \
        -f "$here/deploy/release/manuals/roff.awk" -f "$here/deploy/release/manuals/header.awk" \
        "$here/client/include/$1"
}

{
    printf '.TH COFRE 3 %s\n.SH NAME\ncofre \\- client library for cofre and etcd\n' \
        "$heading"
    for name in cofre.h cofre_recipes.h cofre_bindings.h cofre_inside.h; do
        echo ".SH $name" | tr a-z A-Z
        header $name is_overview=1
        header $name >"$pages"
        awk '$2 != "=" { printf ".TP\n.BR %s (3)\n", $1; sub(/^[^ ]* /, ""); print }' "$pages"
        # Functions that share a page get an additional page under their own names.
        while read -r page mark function; do
            [ "$mark" != = ] || ln -s "$page.3.gz" "$folder/$function.3.gz"
        done <"$pages"
    done
} >"$folder/cofre.3"
gzip -n9 "$folder"/*.3
