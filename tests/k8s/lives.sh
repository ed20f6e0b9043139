#!/bin/bash
# Runs the random life of life.bats with many seeds. It needs the variables of tests/k8s.sh.
#   tests/k8s/lives.sh FIRST-SEED LAST-SEED [AT-ONCE]
set -euo pipefail
here=$(dirname "$0")
seq "$1" "$2" | xargs -P "${3:-4}" -I{} env SEED={} "$here/../k8s.sh" "$here/life.bats"
