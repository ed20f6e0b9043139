#!/usr/bin/env bats
# Webhooks: changes reach their targets although leaders are killed and targets fail.
load ../helper
load ../users

setup_file() {
    cluster_init 3 --webhook-targets=any --log-level debug:server
    cluster_start
    free_port >"$DIR/port"
    background mock python3 "$ROOT/tests/e2e/hook_mock.py" "$(<"$DIR/port")" "$DIR"
    : >"$DIR/posts"
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

target() {
    echo "http://127.0.0.1:$(<"$DIR/port")/$1"
}

# Prints revision, key and value of each event that was posted to a path.
events() { # PATH
    sed -n "s|^/$1 ||p" "$DIR/posts" |
        jq -r '.events[] | "\(.revision) \(.key) \(.value)"'
}

has_event() { # PATH TEXT
    events "$1" | grep -q "$2"
}

state_has() { # TEXT
    ctl hook list | grep -q "$1"
}

@test "each change arrives in order while leaders are killed" {
    local i leader
    ctl hook add app/ "$(target order)"
    for i in $(seq 40); do
        if [ $((i % 15)) = 0 ]; then
            leader=$(leader)
            node_kill "$leader"
            node_start "$leader"
        fi
        wait_for 15 ctl --command-timeout=1s put app/n "$i" >/dev/null
    done
    wait_for 30 has_event order ' app/n 40$'
    # A new leader may begin again a little earlier. Without these repetitions there is each
    # change, in order.
    events order | awk '$2 != "app/n" { exit 1 } $1 > last { last = $1; print $3 }' |
        uniq | cmp - <(seq 40)
    ctl hook remove app
}

@test "a failing target is reported, delays no other hook, and gets everything later" {
    echo 503 >"$DIR/status"
    ctl hook add --name late late/ "$(target late)"
    ctl put late/a 1
    wait_for 15 state_has '^late .* 1 change behind; failing since .*: the target returned 503$'
    ctl put late/b 2
    rm "$DIR/status"
    wait_for 30 has_event late ' late/b 2$'
    wait_for 15 state_has '^late .* up to date$'
    has "$(cat "$DIR"/[123].log)" 'cannot post changes to the webhook target'
    touch "$DIR/silent"
    ctl put late/c 3
    wait_for 10 ctl put late/d 4
    rm "$DIR/silent"
    wait_for 30 has_event late ' late/d 4$'
    ctl hook remove late
    refused 'hook "late" does not exist' ctl hook remove late
}

# bats test_tags=access
@test "a hook is changed in place, and its backlog is split for a target with a limit" {
    run ctl --debug hook add --name moved moved/ "$(target moved)" --header 'Authorization: Bearer old'
    is 0 "$status"
    is "" "$(grep RoleDelete <<<"$output")"
    seq -f "moved/%03g: $(printf 'x%.0s' {1..1000})" 300 | ctl import - >/dev/null
    wait_for 15 state_has '^moved .* 300 changes behind; .* 308, a redirect to another path; change the URL with "hook set --url"'
    echo 'Bearer a, b: canary' >"$DIR/authorization"
    echo c2VjcmV0LWNhbmFyeQ== >"$DIR/secret"
    refused 'can be set only by the node' ctl hook set moved --header 'Host: other'
    refused 'hook "none" does not exist' ctl hook set none --sign
    ctl hook set moved --header 'X-Other: 1' --header "Authorization: $(<"$DIR/authorization")"
    ctl hook set moved --secret - <"$DIR/secret"
    ctl hook set moved --url "$(target here)"
    wait_for 30 has_event here ' moved/300 '
    events here | cut -d' ' -f2 | sort -u | cmp - <(seq -f moved/%03g 300)
    is "" "$({ ctl get cofre/ --prefix && ctl hook list -w json && cat "$DIR"/[123].log; } |
        grep -e canary -f "$DIR/secret")"
    rm "$DIR/authorization" "$DIR/secret"
    ctl hook set moved --header '' --secret ''
    ctl put moved/plain 1
    wait_for 30 has_event here ' moved/plain '
    ctl hook remove moved
    is "" "$(ctl role list)"
}

# bats test_tags=access
@test "a password in the URL is a secret, and belongs to that URL" {
    local url
    url=$(target login)
    echo "Basic $(printf 'ci:can/ary@' | base64)" >"$DIR/authorization"
    refused 'both a password' ctl hook add login/ "${url/\/\////ci:x@}" --header 'authorization: x'
    ctl hook add login/ "${url/\/\////ci:can%2Fary@@}"
    ctl hook set login --header 'X-Other: 1'
    ctl put login/a 1
    wait_for 30 has_event login ' login/a '
    is "" "$({ ctl get cofre/ --prefix && ctl hook list -w json; } | grep ci:)"
    rm "$DIR/authorization"
    ctl hook set login --url "$url"
    ctl put login/b 1
    wait_for 30 has_event login ' login/b '
    ctl hook remove login
}

has_logged() { # TEXT
    grep -qF "$1" "$DIR"/[123].log
}

@test "Retry-After may be a date, and is limited to an hour" {
    echo 429 >"$DIR/status"
    ctl hook add busy/ "$(target busy)"
    ctl put busy/a 1
    wait_for 15 has_logged '"retry-after-ms":3600000'
    rm "$DIR/status"
    ctl hook remove busy
}

@test "the 65th hook is refused" {
    seq -f 'cofre/hooks/h%g: "{\"prefix\":\"none/\",\"url\":\"http://none.test/\"}"' 63 | ctl import -
    ctl hook add a/ "$(target a)"
    refused "at most 64 hooks" ctl hook add b/ "$(target b)"
    ctl del cofre/hooks/ --prefix
}

@test "hooks and the witness use HTTPS_PROXY" {
    local all=$DIR
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=target \
        -addext subjectAltName=DNS:target.test -keyout "$all/target.key" -out "$all/target.pem"
    cluster_init 1 --witness https://witness.test:2379/w
    HTTPS_PROXY=http://u:p@127.0.0.1:$(<"$all/port") NO_PROXY='' no_proxy='' \
        SSL_CERT_FILE=$all/target.pem cluster_start
    ctl hook add "" https://target.test/proxied
    ctl put a 1
    wait_for 15 grep -q '^/proxied .*"key":"a"' "$all/posts"
    has "$(<"$all/tunnels")" "target.test:443 Basic dTpw"
    wait_for 15 grep -q '^witness.test:2379 ' "$all/tunnels"
    # The certificate is verified for the server, not for the proxy.
    ctl hook set all --url https://other.test/proxied
    ctl put a 2
    wait_for 15 state_has 'other.test:443: .*certificate'
    cluster_stop
    DIR=$all
}

# bats test_tags=access
@test "only root adds hooks and sees their secrets" {
    add_people
    as_root role grant-permission app readwrite "" --prefix
    as_root hook add --name signed "" "$(target signed)" --sign >"$DIR/added"
    sed -n 's/^Secret: //p' "$DIR/added" >"$DIR/secret"
    refused "permission denied" as_ann hook add app/ "$(target ann)" --name ann
    refused "permission denied" as_ann put cofre/hooks/signed x
    refused "permission denied" as_ann del cofre/ --prefix
    refused "permission denied" as_ann txn <<<$'\nput cofre/hooks/x 1\n\n'
    refused "permission denied" as_ann lock cofre/hooks true
    refused "permission denied" as_ann role get cofre/hooks/signed
    run as_ann get "" --prefix
    has "$output" cofre/hooks/signed
    is "$output" "${output/"$(<"$DIR/secret")"/}"
    as_ann put ann 1
    wait_for 15 has_event signed ' ann 1$'
    as_root hook remove signed
    as_ann del cofre/ --prefix
    rm "$DIR/secret"
}

# bats test_tags=access
@test "private addresses need a flag" {
    local all=$DIR
    cluster_init 1
    cluster_start
    ctl hook add "" "http://127.0.0.1:$(<"$all/port")/private"
    ctl put a 1
    wait_for 15 state_has 'connections to the address 127.0.0.1:.* are not allowed by this node'
    cluster_stop
    DIR=$all
    is "" "$(grep '^/private' "$DIR/posts")"
}
