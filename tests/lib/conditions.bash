# Functions that check conditions or wait for them, for bats and for scripts.

# pause SECONDS: like sleep, but under bats it starts no process, which costs more than most
# attempts. It waits for input from a pipe that nobody writes to.
pause() {
    local pipe=${BATS_RUN_TMPDIR:+$BATS_RUN_TMPDIR/pause}
    if [ -p "$pipe" ] || { [ -n "$pipe" ] && mkfifo "$pipe" 2>/dev/null; }; then
        read -rt "$1" <>"$pipe" || true
    else
        sleep "$1"
    fi
}

# wait_for SECONDS COMMAND...: runs COMMAND until it succeeds, with pauses that grow from
# WAIT_PAUSE_S seconds to four times that, so that long waits take little processor time. SECONDS
# must be enough on an idle machine; the function waits up to four times as long, and at least a
# minute, for a busy one. Prints the end of the last attempt's output if none succeeds.
wait_for() {
    within $(($1 < 15 ? 15 : $1)) "${@:2}"
}

# within SECONDS COMMAND...: as wait_for, without the minimum of a minute, for tests
# that limit a duration.
within() {
    local began_us=${EPOCHREALTIME/./} limit_us=$(($1 * 4000000)) last_words -
    local pause_us pause_s base_us
    printf -v base_us %.0f "${WAIT_PAUSE_S:-0.2}e6"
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
        pause_us=$(((${EPOCHREALTIME/./} - began_us) / 2))
        ((pause_us > base_us)) || pause_us=$base_us
        ((pause_us < 4 * base_us)) || pause_us=$((4 * base_us))
        printf -v pause_s %.3f "${pause_us}e-6"
        pause "$pause_s"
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
