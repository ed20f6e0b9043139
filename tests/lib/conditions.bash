# Functions that check conditions or wait for them, for bats and for scripts.

# wait_for SECONDS COMMAND...: runs COMMAND every WAIT_PAUSE_S seconds, after 3 seconds half
# as often, until it succeeds. SECONDS must be enough on an idle machine; the function
# waits up to four times as long, and at least a minute, for a busy one. Prints the end
# of the last attempt's output if none succeeds.
wait_for() {
    within $(($1 < 15 ? 15 : $1)) "${@:2}"
}

# within SECONDS COMMAND...: as wait_for, without the minimum of a minute, for tests
# that limit a duration.
within() {
    local began_us=${EPOCHREALTIME/./} limit_us=$(($1 * 4000000)) last_words -
    local pauses=("${WAIT_PAUSE_S:-0.2}")
    # bats records a stack trace before each command of a function, which takes longer than
    # most commands. Failed attempts need none.
    set +T
    # bats deletes its folder, which saves two processes in each call.
    last_words=${BATS_RUN_TMPDIR:+$BATS_RUN_TMPDIR/attempt.$BASHPID.${#FUNCNAME[@]}}
    last_words=${last_words:-$(mktemp)}
    shift
    until "$@" >"$last_words" 2>&1; do
        if ((${EPOCHREALTIME/./} - began_us > limit_us)); then
            echo "waited in vain for: $*" >&2
            tail -n 5 "$last_words" | cut -c1-500 >&2
            rm "$last_words"
            return 1
        fi
        ((${EPOCHREALTIME/./} - began_us < 3000000)) || pauses[1]=${pauses[0]}
        sleep "${pauses[@]}"
    done
    [ -n "${BATS_RUN_TMPDIR:-}" ] || rm "$last_words"
}

# is EXPECTED ACTUAL: fails and prints both texts if they differ.
is() {
    [ "$1" = "$2" ] || {
        printf 'expected: %s\nactual:   %s\n' "$1" "$2" >&2
        return 1
    }
}

# has TEXT PART: fails and prints both if TEXT does not contain PART.
has() {
    case $1 in *"$2"*) return 0 ;; esac
    printf 'not found: %s\nin: %s\n' "$2" "$1" >&2
    return 1
}

# has_lines COUNT PATTERN COMMAND...: fails unless COUNT lines of the command's output
# match PATTERN.
has_lines() {
    local printed
    printed=$("${@:3}") && is "$1" "$(grep -c -- "$2" <<<"$printed")"
}
