#!/bin/bash
# Prints cofre's license, and the notices of the third-party code that is shipped with it:
#   deploy/release/notices.sh --programs BUILD [FILE...]    cofre, cofrectl and these files
#   deploy/release/notices.sh --library BUILD               libcofre
#   deploy/release/notices.sh --wheel BUILD                 libcofre with OpenSSL
# CROSS works as in make. A missing notice is only a warning, because minimal systems omit
# /usr/share/doc and must still build their own image. spdx.sh rejects it in a release.
set -euo pipefail

here=$(cd "$(dirname "$0")/../.." && pwd)
usage='usage: deploy/release/notices.sh --programs|--library|--wheel BUILD [FILE...]'
kind=${1:?$usage} build=${2:?$usage}
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

report_missing() { # WHAT
    echo "Warning: the license notice of $1 was not found; do not distribute this build" >&2
    printf '\nThe license notice of %s is missing from this build.\n' "$1"
}

archives() { # NAME...
    local name
    for name; do
        "${CROSS:+$CROSS-}gcc" -B"$build/deps/lib" -print-file-name="lib$name.a"
    done | xargs -d '\n' realpath
}

cat "$here/LICENSE"
case $kind in
--programs)
    echo
    cat "$here/deploy/release/relinking.txt"
    "$here/deploy/release/linked.sh" "$build" >"$work/files" || report_missing "each linked library"
    ;;
--library) archives nghttp2 protobuf-c uv_a z >"$work/files" ;;
--wheel) archives nghttp2 protobuf-c uv_a z ssl zstd >"$work/files" ;;
*) echo "$usage" >&2 && exit 2 ;;
esac

mapfile -t files <"$work/files"
files+=("$@")
# The libraries that deps.sh builds belong to no package.
OWNERS=$(dpkg-query -S "${files[@]}" 2>/dev/null) || true
export OWNERS
mkdir "$work/sources"
for file in "${files[@]}"; do
    if "$here/deploy/release/origin.sh" "$file" >"$work/origin" && [[ $(wc -l <"$work/origin") -gt 1 ]]; then
        sed 1d "$work/origin" >"$work/sources/$(head -n 1 "$work/origin")"
    else
        report_missing "${file##*/}"
    fi
done

# The order depends on neither the build directory nor the locale.
LC_ALL=C
shopt -s nullglob
for source in "$work/sources"/*; do
    printf '\nThis software contains %s, under these terms.\n\n' "${source##*/}"
    cat "$source"
done
# Debian's notices refer to these texts, which other systems and the image do not have.
for license in /usr/share/common-licenses/*; do
    grep -rqE "$license([^-.[:alnum:]]|\.?$|\. )" "$work/sources" || continue
    printf '\nThe text of %s follows.\n\n' "$license"
    cat "$license"
done
