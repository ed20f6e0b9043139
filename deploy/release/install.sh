#!/bin/sh
# Installs the built binaries and the start scripts for use without containers:
#   deploy/release/install.sh ROOT PREFIX     copies to ROOT/PREFIX; the files will run from PREFIX
# BUILD is the build directory. Set COFRE, COFRECTL or BUSYBOX to use other binaries. The scripts
# run in a static BusyBox, which few hosts have, so it is installed with them unless KIT_SHELL
# specifies a shell.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$here/build}
root=${1?usage: deploy/release/install.sh ROOT PREFIX}
prefix=${2:?usage: deploy/release/install.sh ROOT PREFIX}
to=$root$prefix

mkdir -p "$to/bin" "$to/lib/cofre"
if [ -z "${KIT_SHELL:-}" ]; then
    install "${BUSYBOX:-/bin/busybox}" "$to/lib/cofre/busybox"
    KIT_SHELL="$prefix/lib/cofre/busybox sh"
fi
install "${COFRE:-$BUILD/cofre}" "$to/bin/cofre"
install "${COFRECTL:-$BUILD/cofrectl}" "$to/bin/cofrectl"

# Installs a script with the paths of its shell and its library filled in.
place() { # MODE SOURCE TARGET
    sed "1s,^#!/bin/sh$,#!$KIT_SHELL,; s,/usr/local/lib/cofre,$prefix/lib/cofre,g" \
        "$here/deploy/init/$2.sh" >"$to/$3"
    chmod "$1" "$to/$3"
}
for command in start leave recover certificates; do
    place 755 "$command" "bin/cofre-$command"
done
for part in bitnami client defaults discover flags help log names service; do
    place 644 "$part" "lib/cofre/$part.sh"
done
place 755 restore "lib/cofre/restore.sh"
