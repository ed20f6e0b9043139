# Functions that run Kubernetes API servers. ca.pem, server.pem and server.key are in the current
# directory.
# shellcheck source=tests/lib/certificates.bash
. "$ROOT/tests/lib/certificates.bash"

# shellcheck disable=SC2034 # the tests use it
MAPS=/api/v1/namespaces/default/configmaps

api_server_start() { # NAME FLAG...
    [ -f tokens.csv ] || echo 'secret,admin,admin,"system:masters"' >tokens.csv
    free_port >"$1.port"
    background "$1" "$KUBE_APISERVER" --bind-address 127.0.0.1 --secure-port "$(<"$1.port")" \
        --advertise-address 127.0.0.1 --endpoint-reconciler-type none \
        --tls-cert-file server.pem --tls-private-key-file server.key \
        --token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/24 \
        --service-account-issuer "$1" --service-account-key-file server.pem \
        --service-account-signing-key-file server.key "${@:2}"
}

request() { # NAME PATH [OPTION of curl...]
    curl -sS --fail-with-body --max-time 60 --cacert ca.pem -H "Authorization: Bearer secret" \
        "https://127.0.0.1:$(<"$1.port")$2" "${@:3}"
}

has_started() { # NAME: it is ready, or has exited
    node_dead "$1" || { request "$1" /readyz && request "$1" /api/v1/namespaces/default; }
}

api_server_await() { # NAME
    wait_for 60 has_started "$1"
    node_alive "$1"
}
