# Writes keys continuously in the background and records acknowledged ones in $DIR/acked.

writer_start() {
    : >"$DIR/acked"
    (
        n=0
        # The pause and the absence of bats' stack traces leave processor time to the servers.
        trap - DEBUG
        while pause 0.05 && [ ! -e "$DIR/stop" ]; do
            n=$((n + 1))
            if ctl --command-timeout=3s put "/w/$n" "$n" >/dev/null 2>&1; then
                echo "$n" >>"$DIR/acked"
            fi
        done
    ) 3>&- &
    echo $! >"$DIR/writer"
}

writer_stop() {
    [ -n "${DIR:-}" ] && [ -f "$DIR/writer" ] || return 0
    touch "$DIR/stop"
    wait "$(<"$DIR/writer")" 2>/dev/null || true
    rm -f "$DIR/writer"
}

writes_beyond() {
    [ "$(wc -l <"$DIR/acked")" -gt "$1" ]
}

writes_go_on() {
    wait_for 15 writes_beyond $(($(wc -l <"$DIR/acked") + 3))
}

nothing_lost() {
    ctl get /w/ --prefix --print-value-only | sort >"$DIR/found"
    sort "$DIR/acked" >"$DIR/wanted"
    is "" "$(comm -13 "$DIR/found" "$DIR/wanted" | head -n 5)"
    [ "$(wc -l <"$DIR/wanted")" -gt 3 ]
}
