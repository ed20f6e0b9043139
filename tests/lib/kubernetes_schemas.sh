#!/bin/sh
# Makes the JSON schemas with which kubeconform checks the chart's objects, from the
# API definitions in the Go modules of Kubernetes and of the Prometheus operator.
#   tests/lib/kubernetes_schemas.sh    prints the schemas' folder; if they cannot be
#                                      made, only the reason, on stderr
# COFRE_PEERS names the cache, as for peers.sh.
set -eu
KUBERNETES=k8s.io/kubernetes@v1.34.4
OPERATOR=github.com/prometheus-operator/prometheus-operator@v0.93.0
KINDS="configmap cronjob deployment ingress job networkpolicy persistentvolumeclaim pod
    poddisruptionbudget role rolebinding secret service serviceaccount
    statefulset validatingadmissionpolicy validatingadmissionpolicybinding"
cache=${COFRE_PEERS:-${XDG_CACHE_HOME:-$HOME/.cache}/cofre-peers}
out=$cache/schemas-${KUBERNETES#*@}-${OPERATOR#*@}-$(echo "$KINDS" | cksum | cut -d" " -f1)

# A jq function that makes a schema reject unknown fields and accept both types for an
# int-or-string.
STRICT='def strict: walk(
    if type != "object" then .
    elif .["x-kubernetes-int-or-string"] or .format == "int-or-string" then
        {oneOf: [{type: "string"}, {type: "integer"}]}
    elif (.properties | type) == "object" and .additionalProperties == null then
        .additionalProperties = false
    else . end);'

fetch() { # MODULE@VERSION
    go mod download -json "$1" | jq -er .Dir
}

# Writes one schema for each kind of object in the chart. Each contains all definitions
# of the API except those of apiextensions, whose fields are named like keywords of
# JSON Schema.
kubernetes() { # SWAGGER FOLDER
    jq -c "$STRICT"' .definitions
        | with_entries(select(.key | contains("apiextensions") | not)) | strict | del(.. | .description?)
        | .["io.k8s.apimachinery.pkg.api.resource.Quantity"] =
            {oneOf: [{type: "string"}, {type: "number"}]}' "$1" >"$2/all"
    jq -r --arg kinds "$KINDS" '.definitions | to_entries[] | .key as $name
        | .value["x-kubernetes-group-version-kind"] // [] | select(length == 1)
        | .[0] | .kind |= ascii_downcase
        | select(.kind | IN($kinds | splits("[ \n]+")))
        | [.kind, (.group | split(".")[0]), .version]
        | map(select(. != null and . != "")) | join("-")
        | "\(.) \($name)"' "$1" |
        while read -r file name; do
            # shellcheck disable=SC2016 # "$ref" is a word of schemas
            printf '{"$ref": "#/definitions/%s", "definitions": ' "$name" |
                cat - "$2/all" >"$2/$file.json"
            echo '}' >>"$2/$file.json"
        done
    rm "$2/all"
}

operator() { # FOLDER-OF-CRDS FOLDER
    for crd in servicemonitors prometheusrules; do
        jq "$STRICT"' .spec.versions[0].schema.openAPIV3Schema | strict
            | .properties.metadata = {type: "object"}' "$1/$crd-crd.json" \
            >"$2/${crd%s}-monitoring-v1.json"
    done
}

if [ ! -d "$out" ]; then
    command -v go >/dev/null || {
        echo "kubernetes_schemas: no go to fetch them" >&2
        exit
    }
    mkdir -p "$cache"
    work=$(mktemp -d "$cache/schemas.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    if ! swagger=$(cd "$work" && fetch $KUBERNETES) ||
        ! crds=$(cd "$work" && fetch $OPERATOR); then
        echo "kubernetes_schemas: the modules cannot be fetched" >&2
        exit
    fi
    kubernetes "$swagger/api/openapi-spec/swagger.json" "$work"
    operator "$crds/jsonnet/prometheus-operator" "$work"
    chmod 755 "$work"
    # mv fails if another test has made the folder in the meantime.
    mv -T "$work" "$out" 2>/dev/null || true
fi
echo "$out"
