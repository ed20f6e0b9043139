#!/bin/bash
# Searches the model's states for up to HOSTS hosts, runs the searches of rules/, and checks that
# each injected bug is found.
#   tests/member/run.sh BUILD HOSTS FAULTS COMMANDS
set -uo pipefail
here=$(dirname "$0") model=$1/member_model rules=$1/member_rules passed=0 failed=0

if "$model" "${@:2}"; then passed=1; else failed=1; fi
for file in "$here"/rules/*.c; do
    name=$(basename "$file" .c)
    [[ $name != driver ]] || continue
    if output=$("$rules/$name"); then
        echo "$name: $output"
        passed=$((passed + 1))
    else
        printf 'FAILED: %s\n%s\n' "$name" "$output"
        failed=$((failed + 1))
    fi
done
for bug in $(grep -o 'X(MEMBER_[A-Z_]*' "$here/../../node/base/bug.h" | cut -c3-); do
    name=$(cut -d_ -f2 <<<"${bug,,}")
    search=("$model" 3 2 2)
    [[ ! -f $here/rules/$name.c ]] || search=("$rules/$name")
    output=$("${search[@]}" "$bug")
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
