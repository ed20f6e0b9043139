# Counts the results of the suites that tests/all.sh has run. For each suite, $work has the output
# in NAME.log, the exit status and duration in NAME.status, and the processor time in NAME.cpu.
# shellcheck disable=SC2154 # tests/all.sh sets $work

passed=0 failed=0 skipped=0

# Reads the output of a suite, and prints its numbers of passed, failed and skipped tests. If its
# last count has no number of skipped tests, the lines "left out: REASON" are counted.
last_count() {
    awk '/^left out: / { left_out++ }
        match($0, /[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$/) { split(substr($0, RSTART), word) }
        END { print word[1] + 0, word[3] + 0, 5 in word ? word[5] : left_out + 0 }'
}

# Prints the last 20 lines of output of each failed test.
causes() { # LOG
    grep -q '^not ok\|FAILED' "$1" || {
        tail -n 20 "$1"
        return
    }
    awk '
        function tell(  i) {
            if (!is_failure) return
            print head
            for (i = n > 19 ? n - 18 : 1; i <= n; i++) print line[i]
            is_failure = 0
        }
        /^(not )?ok|FAILED|^(==|--) / {
            tell()
            is_failure = /^not ok|FAILED/
            head = $0
            n = 0
            next
        }
        { line[++n] = $0 }
        END { tell() }' "$1"
}

# Adds the results of a suite to the totals. With "strict", each skipped test counts as failed.
count() { # SUITE strict|lenient
    local name=$1 p f s status seconds cpu log=$work/$1.log
    read -r status seconds <"$work/$name.status" || status=ended seconds=0
    [[ -e $log ]] || echo "the suite has not started" >"$log"
    read -r p f s < <(last_count <"$log")
    # A suite has also failed if it was aborted, or if it ran no test and gave no reason.
    [[ $f != 0 || ($status == 0 && $((p + s)) != 0) ]] || f=1
    if [[ $f != 0 ]]; then
        echo "== failed in $name"
        causes "$log" | cut -c1-300 | head -n 200
        sed -nE "s/^not ok [0-9]* /  $name: /p
            /^FAILED: |: FAILED$|^seed [0-9]+( FAILED|: ended)/s/^/  $name: /p" "$log" |
            awk '!seen[$0]++' | cut -c1-200 >>"$work/failures"
    fi
    sed -nE "s/^left out: /left out of $name: /p; t; /^(left out of|new seeds:) /p" "$log" >"$work/notes"
    if [[ $2 == strict && $s != 0 ]]; then
        echo "  $name: it must run completely, but has skipped $s" >>"$work/failures"
        f=$((f + s)) s=0
    fi
    uniq -c <(sort "$work/notes") | awk '{ n = $1; sub(/^ *[0-9]+ /, "")
        print $0 (n > 1 ? " (" n " times)" : "") }' >>"$work/remarks"
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    cpu=$(awk '{ print $1 + $2 }' "$work/$name.cpu" 2>/dev/null)
    echo "$name: $p passed, $f failed, $s skipped ($seconds s, ${cpu:-0} s of processor time)" \
        >>"$work/summary"
}

# Prints the summary, and fails if a test has failed. The failed tests are listed again, so that
# they are visible at the end of a long output.
summarize() {
    echo
    cat "$work/remarks"
    if [[ -s $work/failures ]]; then
        echo "failed:"
        head -n 30 "$work/failures"
    fi
    cat "$work/summary"
    echo "$passed passed, $failed failed, $skipped skipped"
    [[ $failed == 0 ]]
}
