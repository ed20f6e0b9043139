#!/usr/bin/env bats
# README.md and its translation show the same commands, and the files and links of all pages exist.
# bats file_tags=first

# Prints the lines of code without their comments.
commands() { # FILE
    sed -n 's/^    //p' "$1" | sed -E 's/ {2,}#.*//' | sort -u
}

# Also prints the text in backquotes.
commands_anywhere() { # FILE
    {
        commands "$1"
        grep -o '`[^`]*`' "$1" | tr -d '`'
    } | sort -u
}

@test "each command of the Portuguese README is one of the English one" {
    cd "$BATS_TEST_DIRNAME/../../.."
    run comm -23 <(commands docs/README.pt-BR.md) <(commands_anywhere README.md)
    [ -z "$output" ] || {
        echo "only in docs/README.pt-BR.md: $output"
        return 1
    }
    [ "$(commands docs/README.pt-BR.md | wc -l)" -gt 8 ]
}

# Without --wait the next command may fail, because the cluster has no leader yet.
@test "each command that starts containers waits until the cluster serves" {
    cd "$BATS_TEST_DIRNAME/../../.."
    local files=(README.md docs/*.md docs/*/*.md compose.yml
        deploy/*.yml deploy/*/*.yml)
    [ "$(cat "${files[@]}" | grep -c 'up -d --wait')" -gt 15 ]
    run grep -F 'up -d' <(cat "${files[@]}" | sed 's/up -d --wait//g')
    [ -z "$output" ] || {
        echo "without --wait: $output"
        return 1
    }
}

@test "the files of the documented commands exist" {
    cd "$BATS_TEST_DIRNAME/../../.."
    local file count=0
    while read -r file; do
        count=$((count + 1))
        [ -e "$file" ] || {
            echo "$file does not exist"
            return 1
        }
    done < <(grep -ohE '\b(deploy|helm)/[A-Za-z0-9/_.-]*[A-Za-z0-9]' README.md docs/*.md docs/*/*.md ARCHITECTURE.md |
        sort -u)
    [ "$count" -gt 10 ]
}

@test "all links between pages lead to a file and a heading, and the index lists every page" {
    cd "$BATS_TEST_DIRNAME/../../.."
    python3 tests/lib/links.py README.md ARCHITECTURE.md docs node client tests
}
