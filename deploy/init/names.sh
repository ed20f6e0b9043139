# shellcheck shell=sh disable=SC2154 # start.sh sets what is not set here
# Name resolution; sourced by start.sh. All queries use cofrectl rather than the BusyBox tools,
# which are statically linked and would load the libraries listed in the host's nsswitch.conf.
#
# A DNS timeout does not mean that the name does not exist. How a timeout is handled depends on the
# purpose of the query:
#
#   address of another host     as for an unknown name: the host is missing, and the query is
#                               repeated, since both results can change
#   identity of this host       the same, because a wrong guess could give two nodes the same
#                               identity; the log suggests setting HostIP
#   whether a container has     Docker's name server knows all containers. If it resolves the
#   been removed                name of this one, a timeout for another means "removed"

# Prints the addresses for a name, or the names for an address. Exits with 3 if the name does not
# exist, and with 2 if no DNS server responded.
look_up() { # WORD...
    ETCDCTL_COMMAND_TIMEOUT=${patience:-2s} cofrectl lookup "$@" 2>/dev/null
}

addresses_of() { # NAME or ADDRESS; an IPv6 address may be in brackets
    case $1 in
    *:*) echo "$1" | tr -d '[]' ;;
    *[!0-9.]*) look_up "$1" ;;
    *) echo "$1" ;;
    esac
}

# Prints why a name has no address, from the exit status of look_up.
why_nowhere() { # STATUS
    case $1 in
    3) echo " (no such name)" ;;
    2) echo " (no response from DNS)" ;;
    esac
}

own_addresses() {
    ip addr | awk '$1 ~ /^inet/ { sub(/\/.*/, "", $2); print $2 }'
}

container_is_gone() { # NAME
    status=0
    patience=10s look_up "$1" >/dev/null || status=$?
    [ "$status" = 3 ] || { [ "$status" = 2 ] && look_up "$replica" >/dev/null; }
}
