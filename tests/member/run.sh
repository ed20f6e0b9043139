#!/bin/bash
# Searches the model's states for up to HOSTS hosts, and checks that it finds each injected bug.
#   tests/member/run.sh BUILD HOSTS FAULTS COMMANDS
set -uo pipefail
model=$1/member_model passed=0 failed=0

if "$model" "${@:2}"; then passed=1; else failed=1; fi
for bug in $(grep -o 'X(MEMBER_[A-Z_]*' "$(dirname "$0")/../../node/base/bug.h" | cut -c3-); do
    output=$("$model" 3 2 2 "$bug")
    if [[ $? == 1 ]]; then
        echo "$bug: ${output##*$'\n'}"
        passed=$((passed + 1))
    else
        echo "FAILED: $bug is not found"
        failed=$((failed + 1))
    fi
done
echo "member-model: $passed passed, $failed failed"
[[ $failed == 0 && $passed -gt 1 ]]
