#!/bin/bash
# Prints docs/reference/flags.md, from the help of the node and of its proxies.
#   tests/lib/flag_reference.sh >docs/reference/flags.md
set -euo pipefail
COFRE=${COFRE:-${BUILD:-$(dirname "$0")/../../build}/cofre}

cat <<'TEXT'
# Flags
These tables are generated from `cofre --help`. Every flag can also be set as an environment variable, such as `ETCD_DATA_DIR` for `--data-dir`.
With `--config-file`, all other flags and variables are ignored.
TEXT
"$COFRE" --help | sed '1,/^environment variable:/d' | awk -v quote="'" '
    /^[A-Z].*:$/ { sub(/:$/, ""); printf "\n## %s\n| Flag | Default | Meaning |\n|---|---|---|\n", $0 }
    /^  --/ {
        name = $1
        value = substr($0, index($0, quote) + 1)
        value = substr(value, 1, length(value) - 1)
    }
    /^    / { printf "| `%s` | %s | %s |\n", name, value == "" ? "" : "`" value "`", substr($0, 5) }'
for program in grpc-proxy gateway; do
    printf '\n## cofre %s start\n| Flag | Meaning |\n|---|---|\n' "$program"
    "$COFRE" "$program" start --help | sed -nE 's/^      (--[^ ]+( [a-z]+)?)  +(.*)/| `\1` | \3 |/p'
done
