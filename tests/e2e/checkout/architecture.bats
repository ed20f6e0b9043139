#!/usr/bin/env bats
# bats file_tags=first
# ARCHITECTURE.md describes the path of a Put and of other operations by file and function. Each
# function must be defined in the named file.

@test "the call paths in ARCHITECTURE.md name existing functions and files" {
    cd "$BATS_TEST_DIRNAME/../../.."
    rows=0
    while IFS='|' read -r _ hop file function _; do
        file=$(tr -d ' `' <<<"$file")
        function=$(tr -d ' `' <<<"$function")
        rows=$((rows + 1))
        [ -f "$file" ] || {
            echo "$hop: no file $file"
            return 1
        }
        grep -qE "^([a-z].*[ *])?$function\(" "$file" || {
            echo "$hop: $file defines no $function()"
            return 1
        }
    done < <(grep -E '^\| .* \| `(node|deploy)/[^`]*` \| `[a-z_]+` \|$' ARCHITECTURE.md)
    echo "$rows rows"
    [ "$rows" -ge 60 ]
}

# Rows about nodes with data that do not depend on a decision are tested in containers/heal.bats.
@test "the decisions in docs/reference/discovery.md are those of the node" {
    cd "$BATS_TEST_DIRNAME/../../.."
    local documented tested
    documented=$(sed -n 's/^| \(none\|present\) | \([^|]*\) | .*/\1 | \2/p' docs/reference/discovery.md |
        grep -v '^present | \(do not respond\|list it\|have removed\)' | sort)
    tested=$(tr -d '\n' <tests/unit/formation/test_decide.c | sed 's/" *"//g' |
        grep -oE '"(none|present) \| [^"]*"' | tr -d '"' | sort -u)
    [ "$(wc -l <<<"$documented")" -gt 10 ]
    diff <(echo "$documented") <(echo "$tested")
}
