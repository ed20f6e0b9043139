#!/bin/sh
# Prints the Debian source package of a library or program:
#   deploy/release/origin.sh FILE       "SOURCE VERSION", then the package's copyright file
# deps.sh records the source of every file that it builds or downloads. All other files belong to a
# package that is installed on this machine. OWNERS may hold the output of `dpkg-query -S` for many
# files, because each such search is slow.
set -eu

file=$(realpath "$1")
noted=$(dirname "$(dirname "$file")")/origin/$(basename "$file")
if [ -f "$noted" ]; then
    cat "$noted"
    exit
fi
# dpkg lists busybox as /bin/busybox, although most systems have it in /usr/bin.
owner=$(echo "${OWNERS:-}" | awk -v file="$file" '$NF == file || "/usr" $NF == file')
[ -n "$owner" ] || owner=$(dpkg-query -S "$file" 2>/dev/null || dpkg-query -S "${file#/usr}")
package=${owner%%:*}
case $package in
*-cross) # a cross compiler's library: Built-Using names the real source package
    dpkg-query -W -f '${Built-Using}\n' "$package" | sed 's/ (= \([^)]*\)).*/ \1/'
    ;;
*) dpkg-query -W -f '${source:Package} ${source:Version}\n' "$package" ;;
esac
cat "/usr/share/doc/$package/copyright"
