#!/bin/sh
# Prints the Debian and kernel names of the architecture, for example "arm64 aarch64". It uses the
# target in CROSS if set, and this machine otherwise.
case ${CROSS:-$(uname -m)} in
x86_64*) echo amd64 x86_64 ;;
aarch64*) echo arm64 aarch64 ;;
*) echo "machine: unsupported architecture ${CROSS:-$(uname -m)}" >&2 && exit 1 ;;
esac
