#!/usr/bin/env bats
# Programs keep working: no recorded name, parameter, flag, route, chart value or metric disappears.
# RECORD=1 adds the new ones to the record, and writes the manual's pages of metrics and flags.
load ../helper
load ../proxy

RECORDED=$ROOT/tests/formats/public_names.txt

teardown() {
    show_logs
    cluster_stop
}

# Prints the descriptions of the metrics of a node, of a proxy and of a backup job.
descriptions() {
    local url
    for url in "$(node_url 1)" "$(node_url 2)" "http://$(address proxy)/proxy" "http://127.0.0.1:$backups"; do
        curl -sf "$url/metrics" || return 1
    done >"$DIR/pages"
    # Some metrics appear with their first value.
    grep -q '^# HELP cofre_hook_failing' "$DIR/pages" &&
        grep -q '^# HELP cofre_backup_newest' "$DIR/pages" &&
        grep -q '^cofre_witness_available 1' "$DIR/pages" &&
        awk '$2 == "HELP" { name = $3; $1 = $2 = $3 = ""; help[name] = substr($0, 4) }
            $2 == "TYPE" { print $3 "\t" $4 "\t" help[$3] }' "$DIR/pages" | sort -u >"$DIR/metrics"
}

page() {
    echo "# Metrics"
    echo "Nodes serve these metrics at \`/metrics\`, in addition to etcd's. The backup job serves \`cofre_backup_*\` on its \`--metrics-port\`, and the gRPC proxy serves \`cofre_proxy_*\` at \`/proxy/metrics\`."
    echo "This table is generated from the programs."
    printf '\n| Metric | Type | Meaning |\n|---|---|---|\n'
    awk -F '\t' '/^cofre_/ && !seen[$1]++ { print "| `" $1 "` | " $2 " | " $3 " |" }' "$DIR/metrics"
}

# bats test_tags=first
@test "every recorded name exists, and every name is recorded" {
    local backups
    export LC_ALL=C
    make_here "${BUILD#"$ROOT"/}/libcofre.so.0"
    backups=$(free_port)
    PEER_SCHEME=https cluster_init 2 --peer-auto-tls --witness "$BATS_TEST_TMPDIR/witness" \
        --metrics extensive --audit-log stdout
    PEER_SCHEME=https cluster_start
    ctl hook add unused/ "http://127.0.0.1:$backups/unused"
    wait_for 15 ctl quota set unused/ --keys 1
    proxy_start proxy
    background backup "$COFRECTL" --endpoints="$(endpoints)" \
        backup save "$DIR/backups" --every 1h --follow --metrics-port "$backups"
    wait_for 30 descriptions
    COFRE_LIBRARY=$BUILD/libcofre.so.0 python3 "$ROOT/tests/lib/public_names.py" "$ROOT" "$BUILD" >"$DIR/names"
    awk '{ print "metric", $1, $2 }' "$DIR/metrics" | sort -u - "$DIR/names" >"$DIR/present"
    if [ -n "${RECORD:-}" ]; then
        sort -uo "$RECORDED" "$RECORDED" "$DIR/present"
        page >"$ROOT/docs/reference/metrics.md"
    fi
    diff --old-line-format='gone: %L' --new-line-format='not recorded: %L' --unchanged-line-format= \
        "$RECORDED" "$DIR/present"
    page | diff "$ROOT/docs/reference/metrics.md" -
}

# bats test_tags=first
@test "the manual's reference of flags is that of the programs" {
    [ -z "${RECORD:-}" ] || "$ROOT/tests/lib/flag_reference.sh" >"$ROOT/docs/reference/flags.md"
    "$ROOT/tests/lib/flag_reference.sh" | diff "$ROOT/docs/reference/flags.md" -
    [ "$(grep -c '^| `--' "$ROOT/docs/reference/flags.md")" -gt "$("$COFRE" --help | grep -c '^  --')" ]
}

# bats test_tags=first
@test "the manual's reference of commands is that of cofrectl" {
    local page=$ROOT/docs/reference/commands.md
    [ -z "${RECORD:-}" ] || "$ROOT/tests/lib/command_reference.sh" >"$page"
    "$ROOT/tests/lib/command_reference.sh" | diff "$page" -
    [ "$(grep -c '^| `' "$page")" -gt 80 ]
}

# bats test_tags=first
@test "Compose has a variable for each flag of the node" {
    local file=$ROOT/deploy/compose/node.env
    [ -z "${RECORD:-}" ] || "$ROOT/tests/lib/node_variables.sh" >"$file"
    "$ROOT/tests/lib/node_variables.sh" | diff "$file" -
}
