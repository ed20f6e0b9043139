#!/bin/sh
# Prints the release timestamp in seconds since 1970: SOURCE_DATE_EPOCH if set, otherwise the commit
# time, otherwise the modification time of the VERSION file.
here=$(cd "$(dirname "$0")/../.." && pwd)
echo "${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2>/dev/null ||
    stat -c %Y "$here/VERSION")}"
