# Functions for tests of the chart's rendered templates. A file that needs more than helm defines
# its own setup.
CHART=$ROOT/helm/cofre

find_helm() {
    HELM=${HELM:-$(command -v helm || "$ROOT/tests/lib/peers.sh" helm)}
    export HELM
}

need_helm() {
    [ -n "$HELM" ] || skip "no helm here"
}

setup_file() {
    find_helm
}

setup() {
    need_helm
}

render() { # FLAG...
    "$HELM" template t "$CHART" --namespace ns --kube-version 1.30.0 "$@"
}

# Starts an API server, in which `render --dry-run=server` finds the objects of api_has. The test
# ends it by the file objects.pid in the current folder.
api_objects_start() {
    local port
    port=$(free_port)
    mkdir objects
    /usr/bin/python3 "$ROOT/tests/e2e/api_objects.py" "$port" objects >objects.log 2>&1 3>&- &
    echo $! >objects.pid
    export KUBECONFIG=$PWD/kubeconfig HELM_KUBEAPISERVER=http://127.0.0.1:$port
    wait_for 10 curl -s -o /dev/null "$HELM_KUBEAPISERVER"
}

api_has() { # KIND NAME FIELDS
    echo "{\"apiVersion\": \"v1\", \"kind\": \"$1\", $3}" >"objects/$2.json"
}

# shellcheck disable=SC2154 # run sets them
refuses() { # TEXT SETTING
    run render --set "$2"
    [ "$status" != 0 ] || return 1
    has "$output" "$1"
}

are_valid() { # SCHEMAS FILE...
    local kubeconform
    kubeconform=$(command -v kubeconform ||
        "$ROOT/tests/lib/peers.sh" kubeconform)
    [ -n "$kubeconform" ] || skip "no kubeconform here"
    run "$kubeconform" -strict -summary \
        -schema-location "$1/{{.ResourceKind}}{{.KindSuffix}}.json" "${@:2}"
    has "$output" "Invalid: 0, Errors: 0, Skipped: 0"
}

# Prints the rendered objects as one JSON array. Helm itself is the YAML parser.
objects() { # FLAG...
    local chart=$BATS_TEST_TMPDIR/parser
    mkdir -p "$chart/templates"
    printf '%s\n' 'apiVersion: v2' 'name: parser' 'version: 1.0.0' >"$chart/Chart.yaml"
    printf '%s\n' '{{ range splitList "\n---\n" (.Files.Get "objects") }}' --- \
        '{{ fromYaml . | toJson }}' '{{ end }}' >"$chart/templates/json.yaml"
    render "$@" >"$chart/objects" || return
    "$HELM" template "$chart" | grep '^{' | jq -s 'map(select(.kind))'
}
