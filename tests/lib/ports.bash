# Functions that choose free TCP ports, for scripts that start servers.
port_is_free() {
    ! grep -qsi "$(printf ':%04X [0-9A-F]*:0000 0A' "$1")" \
        /proc/net/tcp /proc/net/tcp6
}

# Ports that browsers block, because other protocols use them.
port_is_barred() {
    case $1 in
    5060 | 5061 | 6000 | 6566 | 666[5-9] | 6679 | 6697 | 10080) return 0 ;;
    esac
    return 1
}

# Prints a free port below the kernel's range of ephemeral ports. Parallel suites can use
# separate ranges: $PORTS_FIRST and $PORTS_COUNT. The port stays reserved on this machine
# until the calling script ends, so that a server can be stopped and started again.
free_port() {
    local -
    set +T # bats would record a stack trace before each command
    reserve_port
}

reserve_port() {
    local port first=${PORTS_FIRST:-12000} count=${PORTS_COUNT:-20000}
    local owner given=' ' list=/var/tmp/cofre-test-ports.$UID
    {
        flock 9
        while read -r port owner; do
            [ ! -d "/proc/$owner" ] || given+="$port $owner "
        done <"$list"
        while :; do
            port=$((first + (RANDOM * 32768 + RANDOM) % count))
            ! port_is_barred "$port" && port_is_free "$port" &&
                [[ $given != *" $port "* ]] && break
        done
        # shellcheck disable=SC2086 # words
        printf '%s %s\n' $given "$port" $$ >"$list"
    } 9>>"$list"
    echo "$port"
}
