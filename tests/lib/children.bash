# Signals for background processes that may have ended. The kernel reuses process IDs within a
# minute while the suites run, so an old ID may belong to a server of another test.

# signal_children SIGNAL PID...: skips each process that is not a child of this shell.
signal_children() {
    local signal=$1 pid
    for pid in "${@:2}"; do
        ! grep -qsxE "PPid:.($$|$BASHPID)" "/proc/$pid/status" ||
            kill "-$signal" "$pid" 2>/dev/null || true
    done
}

# end_children SIGNAL PID...: also waits for them, and discards the shell's messages about it.
end_children() {
    local pid
    signal_children "$@"
    for pid in "${@:2}"; do wait "$pid" || true; done
} 2>/dev/null
