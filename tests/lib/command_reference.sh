#!/bin/bash
# Prints docs/reference/commands.md, from the help of cofrectl.
set -euo pipefail
COFRECTL=${COFRECTL:-${BUILD:-$(dirname "$0")/../../build}/cofrectl}

rows() { # WORD...: one for each subcommand, followed by its own subcommands
    local word text
    "$COFRECTL" "$@" --help |
        awk '/^Flags:|^Usage:/ { here = 0 } here && /^  [a-z]/ { print } /^[A-Z].* [Cc]ommands:?$/ { here = 1 }' |
        while read -r word text; do
            [[ $word != help ]] || continue
            echo "| \`${*:+$* }$word\` | ${text//|/\\|} |"
            rows "$@" "$word"
        done
}

cat <<'TEXT'
# Commands
This table is generated from `cofrectl --help`. For the flags of a command, run `cofrectl COMMAND --help`, or read `man cofrectl`.

Only etcd servers support `downgrade enable` and `downgrade validate`. To downgrade cofre, see [the upgrade guide](../../docs/guides/upgrading.md).

| Command | Purpose |
|---|---|
TEXT
rows
# The main help page omits this group.
rows host
