# shellcheck shell=sh disable=SC2154,SC2034 # start.sh shares its variables
# Determines the hosts in the cluster and which one is this host; sourced by start.sh. Fills in any
# URLs and member lists that are missing from the node's configuration, based on one of these
# variables:
#
#   COFRE_HOSTS         list of addresses or host names, the same on every host: a,b,c.
#                       An entry may include the node's name and peer port: n1=a:2380
#   ETCD_DISCOVERY_SRV  domain whose SRV records list the hosts
#   HostIP              address of this host. Without a list of hosts, the cluster consists
#                       of this node alone
#
# With a list and without HostIP, this host is identified by its name or its addresses.
# COFRE_HOSTS=localhost creates a single-node cluster that only programs on this machine can
# reach.
#
# On a standby, those variables describe its own site, and COFRE_STANDBY_OF lists the other one.

client_port=${COFRE_CLIENT_PORT:-2379}
peer_port=${COFRE_PEER_PORT:-2380}
hosts=

discover() {
    host=$(plain_host "${HostIP:-}")
    # A node that has already run with this value must still start. start.sh writes the file;
    # data directories from older versions do not have it.
    seen=${ETCD_DATA_DIR:-$(cofrectl host data-dir)}
    [ ! -e "$seen/member" ] || seen=$(cat "$seen/host" 2>/dev/null || echo "$host")
    [ -z "$host" ] || [ "$host" = "$seen" ] || check_host HostIP "$host"
    if [ -n "${COFRE_HOSTS:-}" ]; then
        [ -z "${ETCD_INITIAL_CLUSTER:-}" ] ||
            refuse "set COFRE_HOSTS or ETCD_INITIAL_CLUSTER, not both"
        list=COFRE_HOSTS
        hosts=$(list_lines "$COFRE_HOSTS")
    elif [ -n "${ETCD_DISCOVERY_SRV:-}" ]; then
        list=_etcd-server$(service_suffix)._tcp.$ETCD_DISCOVERY_SRV
        until hosts=$(srv_lines "$list"); do
            warn "waiting for SRV records for $list$(why_nowhere $?)"
            sleep 1
        done
        unset ETCD_DISCOVERY_SRV ETCD_DISCOVERY_SRV_NAME
    elif [ -n "$host" ]; then
        list=HostIP
        # The main site may already have a node with the default name.
        [ -z "${COFRE_STANDBY_OF:-}" ] || : "${ETCD_NAME:=$host}"
        : "${ETCD_NAME:=etcd}"
        hosts="$ETCD_NAME $host $peer_port"
    else
        return 0
    fi
    check_list
    find_mine
    fill_in
}

# ---- the list of hosts

plain_host() { # HOST: prints it in lower case, without brackets, spaces or a trailing dot
    echo "$1" | tr '[:upper:]' '[:lower:]' | tr -d '[] \t\r' | sed 's/\.$//'
}

# Prints one host per line in canonical form, so that equal addresses compare equal as strings. Use
# this only for comparisons: URLs keep the spelling from the list, because member IDs are derived
# from them.
canonical() { # HOST...
    case "$*" in
    *:* | 0[0-9]* | *.0[0-9]*) cofrectl lookup --canonical -- "$@" ;;
    *) printf '%s\n' "$@" ;;
    esac
}

# Prints the lines of the list, with the canonical host as a fourth word.
canonical_lines() {
    echo "$hosts" | while read -r name each its; do
        echo "$name $each ${its#"${its%%[!0]*}"} $(canonical "$each")"
    done
}

# Converts entries of the list, one per line, into lines with name, host and peer port.
host_lines() {
    awk -v port="$peer_port" '$0 != "" {
        name = ""; host = $0; its = port
        if (i = index(host, "=")) {
            name = substr(host, 1, i - 1); host = substr(host, i + 1)
        }
        if (match(host, /\]:[0-9]+$/) || host ~ /^[^:]*:[0-9]+$/) {
            its = host; sub(/.*:/, "", its); sub(/:[0-9]+$/, "", host)
        }
        gsub(/[][]/, "", host); sub(/\.$/, "", host); host = tolower(host)
        print (name == "" ? host : name), host, its
    }'
}

list_lines() { # LIST
    echo "$1" | tr ',;\r\t ' '\n' | host_lines
}

# As in etcd, the service name in SRV records depends on whether the members use TLS.
service_suffix() {
    [ "$(scheme PEER_)" = http ] || printf '%s' -ssl
    [ -z "${ETCD_DISCOVERY_SRV_NAME:-}" ] ||
        printf '%s' "-$ETCD_DISCOVERY_SRV_NAME"
}

srv_lines() { # NAME
    records=$(look_up --srv "$1") || return
    echo "$records" | host_lines | sort -u
}

check_list() {
    echo "$hosts" | while read -r _ each its; do
        [ "$list" = HostIP ] ||
            [ "$each $(echo "$hosts" | wc -l)" = "localhost 1" ] ||
            check_host "$list" "$each"
        if [ "${#its}" -gt 5 ] || [ "$its" -lt 1 ] || [ "$its" -gt 65535 ]; then
            refuse "$list: $its is not a valid port"
        fi
    done
    for column in 1 3,4; do
        twice=$(canonical_lines | cut -d' ' -f"$column" | sort | uniq -d |
            head -n 1)
        [ -z "$twice" ] || refuse "$list contains ${twice#* } more than once"
    done
}

# Rejects text that is not a host, and addresses that other hosts cannot reach.
check_host() { # SETTING HOST
    set -- "$1" "$(canonical "$2")"
    case $2 in
    localhost | 127.* | ::1) why="other hosts cannot reach a loopback address" ;;
    0.0.0.0 | ::) why="it is a wildcard address" ;;
    169.254.* | fe80:*) why="it is a link-local address" ;;
    22[4-9].*.*.* | 23[0-9].*.*.* | ff??:*) why="it is a multicast address" ;;
    */*) why="specify only the address, without a scheme, path or prefix length" ;;
    *:*:*) why=$(echo "$2" | grep -qE '^[0-9a-f:.]+$' || echo "not a valid IP address") ;;
    *:*) why="remove the port and set it in COFRE_PEER_PORT instead" ;;
    *[!0-9.]*) why=$(echo "$2" | grep -qE '^[a-z0-9_]([a-z0-9_.-]*[a-z0-9_])?$' ||
        echo "not a valid host name") ;;
    *) why=$(echo "$2" | awk -F. '
        { for (i = 1; i <= NF; i++) bad += $i == "" || $i > 255 }
        bad || NF != 4 { print "not a valid IP address" }') ;;
    esac
    [ -z "$why" ] || refuse "$1 cannot be $2: $why"
}

# ---- this host

# Finds this host's entry in the list by HostIP, then by host name, then by one of its addresses. If
# several nodes run on one host, the peer port identifies the entry.
find_mine() {
    called=$(hostname | tr '[:upper:]' '[:lower:]')
    addresses=$(own_addresses | xargs)
    if [ -n "$host" ]; then
        mine=$(on_list "$host")
        [ -n "$mine" ] || refuse "HostIP=$host is not in $list: $(list_hosts)"
    else
        # The host name or the name in the list may lack the domain.
        longer=$(list_hosts | tr ' ' '\n' | grep "^$called\." || true)
        mine=$(on_list "$called" "${called%%.*}" "$longer")
        [ -n "$mine" ] || mine=$(on_list "$addresses" localhost)
        [ -n "$mine" ] || find_mine_by_dns
        [ -n "$mine" ] || refuse "$list contains neither the name nor an address of" \
            "this host ($called, $addresses): set HostIP to this host's entry in the list"
    fi
    [ "$(echo "$mine" | wc -l)" = 1 ] || refuse "$list contains this host more than once" \
        "($(echo "$mine" | cut -d' ' -f2 | xargs)): set HostIP or COFRE_PEER_PORT"
}

# Resolves the names of the list until one has an address of this host, or until all have
# been resolved. This finds names that differ from the host's own name.
find_mine_by_dns() {
    waits_for=unknown
    while [ -z "$mine" ] && [ -n "$waits_for" ]; do
        waits_for=''
        for each in $(list_hosts); do
            at=$(addresses_of "$each") ||
                waits_for="$waits_for $each$(why_nowhere $?)"
            for address in $at; do
                case " $addresses " in
                *" $(canonical "$address") "*) mine=$(on_list "$each") ;;
                esac
            done
        done
        [ -n "$mine" ] || [ -z "$waits_for" ] || {
            warn "no name in $list resolves to this host; waiting for DNS to resolve$waits_for." \
                "To skip this lookup, set HostIP"
            sleep 1
        }
    done
}

on_list() { # HOSTS...: each argument may have several, separated by white space
    # shellcheck disable=SC2048,SC2086 # split into words
    canonical_lines | awk -v wanted=" $(canonical $* | xargs) " -v port="$peer_port" '
        !index(wanted, " " $4 " ") { next }
        { line = "\n" $1 " " $2 " " $3; all = all line }
        $3 == port { its = its line }
        END { print substr(its == "" ? all : its, 2) }'
}

list_hosts() {
    echo "$hosts" | cut -d' ' -f2 | xargs
}

# ---- the node's settings

# Prints https if any TLS setting is present. If a required one is missing, the node itself
# reports it and does not start.
scheme() { # PEER_ for peer URLs; no argument for client URLs
    for setting in CERT_FILE KEY_FILE TRUSTED_CA_FILE CRL_FILE CERT_ALLOWED_CN \
        CERT_ALLOWED_HOSTNAME CLIENT_CRL_FILE CLIENT_CERT_ALLOWED_HOSTNAME \
        AUTO_TLS CLIENT_CERT_AUTH; do
        eval "value=\${ETCD_${1:-}$setting:-}"
        case $setting in
        AUTO_TLS | CLIENT_CERT_AUTH) is_true "$value" || continue ;;
        *) [ -n "$value" ] || continue ;;
        esac
        echo https
        return
    done
    echo http
}

in_url() { # HOST
    case $1 in
    *:*) echo "[$1]" ;;
    *) echo "$1" ;;
    esac
}

# Prints the address to listen on: HOST if this machine has that address; else, for example
# in a container, all addresses.
listen_at() { # HOST
    case " $addresses localhost " in
    *" $(canonical "$1") "*) in_url "$(canonical "$1")" ;;
    *) echo 0.0.0.0 ;;
    esac
}

fill_in() {
    # shellcheck disable=SC2086 # three words
    set -- $mine
    [ "${ETCD_NAME:-$1}" = "$1" ] ||
        refuse "the node at $2 is named $ETCD_NAME here but $1 in $list:" \
            "change its entry to $ETCD_NAME=$2 on every host"
    peers=$(scheme PEER_) clients=$(scheme)
    all=$(echo "$hosts" | while read -r name each its; do
        printf ',%s=%s://%s:%s' "$name" "$peers" "$(in_url "$each")" "$its"
    done)
    more=${ETCD_INITIAL_CLUSTER:-}
    at=$(listen_at "$2")
    own_host=$2
    ETCD_NAME=$1
    ETCD_INITIAL_CLUSTER=${all#,}${more:+,$more}
    : "${ETCD_INITIAL_ADVERTISE_PEER_URLS:=$peers://$(in_url "$2"):$3}"
    : "${ETCD_ADVERTISE_CLIENT_URLS:=$clients://$(in_url "$2"):$client_port}"
    : "${ETCD_LISTEN_PEER_URLS:=$peers://$at:$3}"
    if [ -z "${ETCD_LISTEN_CLIENT_URLS:-}" ]; then
        ETCD_LISTEN_CLIENT_URLS=$clients://$at:$client_port
        [ "$at" = 0.0.0.0 ] || [ "$at" = localhost ] ||
            ETCD_LISTEN_CLIENT_URLS=$ETCD_LISTEN_CLIENT_URLS,$clients://127.0.0.1:$client_port
    fi
    export ETCD_NAME ETCD_INITIAL_CLUSTER ETCD_INITIAL_ADVERTISE_PEER_URLS \
        ETCD_ADVERTISE_CLIENT_URLS ETCD_LISTEN_PEER_URLS ETCD_LISTEN_CLIENT_URLS
}

# Prints the peer URLs of the hosts in COFRE_STANDBY_OF. It runs in a subshell, because it replaces
# the list of hosts.
main_site_urls() (
    [ "${own_host:-}" != localhost ] ||
        refuse "the main site cannot reach a standby at localhost: list this site's hosts in COFRE_HOSTS"
    own_list=${list:-} own_lines=$([ -z "$hosts" ] || canonical_lines)
    list=COFRE_STANDBY_OF hosts=$(list_lines "$COFRE_STANDBY_OF")
    [ -n "$hosts" ] || refuse "$list contains no hosts: list the hosts at the main site"
    check_list
    # check_list accepts localhost on its own.
    check_host "$list" "$(list_hosts | cut -d' ' -f1)"
    for column in 3,4 1; do
        both=$({ echo "$own_lines" && canonical_lines; } | cut -d' ' -f"$column" | sort | uniq -d | head -n 1)
        [ -z "$both" ] || refuse "${both#* } is in both $own_list and $list: list this site's hosts" \
            "in the first, and the main site's in the second, with different names"
    done
    echo "$hosts" | while read -r _ each its; do
        echo "$(scheme PEER_)://$(in_url "$each"):$its"
    done | paste -sd , -
)

discover_main_site() {
    [ -z "${ETCD_STANDBY_OF:-}" ] || refuse "set COFRE_STANDBY_OF or ETCD_STANDBY_OF, not both"
    ETCD_STANDBY_OF=$(main_site_urls)
    export ETCD_STANDBY_OF
}
