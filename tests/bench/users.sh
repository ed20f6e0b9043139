# The cost of authentication: the same requests without users and with a token,
# and puts while other clients log in. Also many tenants beside a greedy one,
# and busy clients with and without fair sharing.
# shellcheck shell=bash disable=SC2154 # set by those who source it

ask() { # PATH BODY
    curl -sf "http://127.0.0.1:$port/v3/$1" -d "$2"
}

users_requests() { # LABEL
    load_program calls put $((N * 2)) "$1 put" 16 32
    load_program calls get $((N * 2)) "$1 get" 16 32
}

users() { # name binary
    # shellcheck disable=SC2034 # api_server() sets peer
    local port peer token logins
    api_server "$1" "$2" users
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 100000 256 0 256 ordered
    settle
    users_requests "$1 without users:"
    ask auth/user/add '{"name":"root","password":"pw"}' >/dev/null
    ask auth/user/grant '{"user":"root","role":"root"}' >/dev/null
    ask auth/enable '{}' >/dev/null
    token=$(ask auth/authenticate '{"name":"root","password":"pw"}' |
        jq -r .token)
    export TOKEN=$token
    users_requests "$1 with a token:"
    taskset -c 1 "$BUILD/bench/calls" "127.0.0.1:$port" "$pid" login 1000000 \
        '' 4 1 >"$work/logins" 2>&1 &
    logins=$!
    pids+=("$logins")
    load_program calls put $((N * 2)) "$1 put, 4 log in all the time" 16 32
    kill -0 "$logins" || cat "$work/logins" >&2
    end "$logins"
    load_program calls login 100 "$1 login" 4 1
    unset TOKEN
    api_end "$1" users
}

tenants() { # name binary
    # shellcheck disable=SC2034 # api_server() sets peer
    local port peer
    api_server "$1" "$2" tenants --bcrypt-cost 4 --quota-backend-bytes $((8 << 30))
    taskset -c 1 "$BUILD/bench/tenants" "127.0.0.1:$port" "$pid" $((N / 5000)) "$1"
    api_end "$1" tenants
}

token_of() { # USER
    ask auth/authenticate "{\"name\":\"$1\",\"password\":\"pw\"}" | jq -r .token
}

# Three users keep the member busy with writes and lists, as API servers do.
sharing_rows() { # LABEL
    local user kind busy=()
    for user in api1 api2 api3; do
        for kind in put keys; do
            TOKEN=$(token_of "$user") taskset -c 1 "$BUILD/bench/calls" \
                "127.0.0.1:$port" "$pid" "$kind" 100000000 '' 1 8 >/dev/null &
            busy+=("$!") pids+=("$!")
        done
    done
    sleep 2
    for kind in put keys; do
        TOKEN=$(token_of api1) taskset -c 1 "$BUILD/bench/calls" "127.0.0.1:$port" \
            "$pid" "$kind" $((N / 50)) "$1 busy client, $kind" 1 1
    done
    for kind in get put; do
        TOKEN=$(token_of light) taskset -c 1 "$BUILD/bench/calls" "127.0.0.1:$port" \
            "$pid" "$kind" $((N / 50)) "$1 light client, $kind" 1 1
    done
    for user in "${busy[@]}"; do end "$user"; done
}

sharing() { # name binary
    # shellcheck disable=SC2034 # api_server() sets peer
    local port peer user
    api_server "$1" "$2" sharing --bcrypt-cost 4
    taskset -c 1 "$BUILD/bench/load" "127.0.0.1:$port" 100000 256 0 256 ordered
    ask auth/role/add '{"name":"all"}' >/dev/null
    ask auth/role/grant '{"name":"all","perm":{"permType":2,"key":"AA==","range_end":"AA=="}}' >/dev/null
    for user in root api1 api2 api3 light; do
        ask auth/user/add "{\"name\":\"$user\",\"password\":\"pw\"}" >/dev/null
        ask auth/user/grant "{\"user\":\"$user\",\"role\":\"all\"}" >/dev/null
    done
    ask auth/user/grant '{"user":"root","role":"root"}' >/dev/null
    ask auth/enable '{}' >/dev/null
    sharing_rows "sharing off:"
    # Any limit turns sharing on.
    ctl "127.0.0.1:$port" --user root:pw quota set unused/ --keys 1 >/dev/null
    sharing_rows "sharing on:"
    api_end "$1" sharing
}
