# Functions that choose free TCP ports, for scripts that start servers.
port_is_free() {
    local listener
    printf -v listener ':%04X [0-9A-F]*:0000 0A' "$1"
    ! grep -qs "$listener" /proc/net/tcp /proc/net/tcp6
}

# Prints a free port between those that browsers block and the kernel's ephemeral ports. The
# port stays reserved on this machine until the calling script ends, so that parallel suites
# never share it and a server can be stopped and started again.
free_port() {
    local -
    set +T # bats would record a stack trace before each command
    reserve_port
}

reserve_port() {
    local port first=12000 count=20000
    local owner given=' ' list=/var/tmp/cofre-test-ports.$UID
    {
        flock 9
        while read -r port owner; do
            [ ! -d "/proc/$owner" ] || given+="$port $owner "
        done <"$list"
        while :; do
            port=$((first + (RANDOM * 32768 + RANDOM) % count))
            [[ $given != *" $port "* ]] && port_is_free "$port" && break
        done
        # shellcheck disable=SC2086 # words
        printf '%s %s\n' $given "$port" $$ >"$list"
    } 9>>"$list"
    echo "$port"
}
