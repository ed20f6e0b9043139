# Functions that choose free TCP ports, for scripts that start servers.

# Each line is a reserved port and the process that holds it.
PORT_LIST=/var/tmp/cofre-test-ports.$UID

port_is_free() {
    local listener
    printf -v listener ':%04X [0-9A-F]*:0000 0A' "$1"
    ! grep -qs "$listener" /proc/net/tcp /proc/net/tcp6
}

# Prints the first of COUNT consecutive free ports, between those that browsers block and the
# kernel's ephemeral ports. They stay reserved on this machine until the calling script ends, so
# that parallel suites never share them and a server can be stopped and started again.
# shellcheck disable=SC2120 # most callers need one port
free_port() { # [COUNT]
    local -
    set +T # bats would record a stack trace before each command
    reserve_ports "${1:-1}"
}

reserve_ports() { # COUNT
    local lowest=12000 choices=20000 first port owner given=' '
    {
        flock 9
        while read -r port owner; do
            [ ! -d "/proc/$owner" ] || given+="$port $owner "
        done <"$PORT_LIST"
        while :; do
            first=$((lowest + (RANDOM * 32768 + RANDOM) % choices))
            for ((port = first; port < first + $1; port++)); do
                [[ $given != *" $port "* ]] && port_is_free "$port" || continue 2
            done
            break
        done
        for ((port = first; port < first + $1; port++)); do given+="$port $$ "; done
        # shellcheck disable=SC2086 # words
        printf '%s %s\n' $given >"$PORT_LIST"
    } 9>>"$PORT_LIST"
    echo "$first"
}
