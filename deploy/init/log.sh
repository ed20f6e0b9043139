# shellcheck shell=sh
# Logging functions. $speaker is the name of the calling script (default: cofre-start). They use the
# node's log format, because the node writes to the same log. Consecutive identical messages are
# logged only once.

tell() { # LEVEL TEXT
    [ "${told:-}" = "$2" ] || cofrectl log "$1" "${speaker:-cofre-start}: $2"
    told=$2
}

say() { # WORD...: describes the current action
    tell info "$*"
}

warn() { # WORD...: reports why this node is not serving yet, or what was lost
    tell warn "$*"
}

refuse() { # WORD...
    tell fatal "$*"
    exit 1
}
