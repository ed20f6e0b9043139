#!/usr/bin/env bats
# Everyday tasks with cofrectl, as people type them, and exact bytes in pipes and on terminals.
load ../helper

setup_file() {
    cluster_init 1 --watch-progress-notify-interval 100ms
    cluster_start
    export ETCDCTL_ENDPOINTS ETCDCTL_API=3 XDG_CONFIG_HOME=$DIR/config
    ETCDCTL_ENDPOINTS=$(endpoints)
}

teardown_file() {
    cluster_stop
}

teardown() {
    show_logs
}

@test "each task of the list" {
    local line task expected words
    printf 'conf/a: 2\nconf/c: 3\n' >"$DIR/conf.yaml"
    printf 'conf:\n  a: 2\n' >"$DIR/nested.yaml"
    printf 'export DB_HOST="db.example" # primary\r\n' >"$DIR/.env"
    truncate -s 2G "$DIR/large.json"
    # Adds a word once, and a line end, as editors do.
    export EDITOR='sh -c '"'"'grep -q changed "$1" || { printf "changed "; cat "$1"; echo; } >"$1.new" &&
        mv "$1.new" "$1"; true'"'"' sh'
    while read -r line; do
        case $line in "#"* | "") continue ;; esac
        task=${line% | *} expected=${line##* | }
        eval "words=($task)"
        run "$COFRECTL" "${words[@]}" </dev/null
        echo "$task: $output"
        has "$(tr -s "\n " " " <<<"$output (status $status)")" "${expected//\$DIR/"$DIR"}"
    done <"$ROOT/tests/e2e/everyday.txt"
}

@test "a value passes through a pipe byte for byte" {
    head -c 5000 /dev/urandom >"$DIR/value"
    "$COFRECTL" put bytes <"$DIR/value"
    "$COFRECTL" get bytes --raw | "$COFRECTL" put copy
    "$COFRECTL" get copy --raw | cmp - "$DIR/value"
}

@test "control characters reach files, and no terminal" {
    printf 'a\033[2Jb' | "$COFRECTL" put escape
    has "$("$COFRECTL" get escape)" $'a\033[2Jb'
    has "$(script -qec "$COFRECTL get escape" /dev/null)" 'a\x1b[2Jb'
}

@test "a shell completes keys up to the next slash" {
    "$COFRECTL" put words/one 1
    "$COFRECTL" put 'words/two words' 1
    "$COFRECTL" put words/three/four 1
    # shellcheck disable=SC2016
    run bash -c 'source <("$COFRECTL" completion bash)
        PATH=$(dirname "$COFRECTL"):$PATH
        complete_line() {
            COMP_LINE="cofrectl $*" COMP_WORDS=(cofrectl "$@") COMP_CWORD=$#
            COMP_POINT=${#COMP_LINE}
            _cofrectl
            echo "${COMPREPLY[*]}"
        }
        complete_line get words/
        complete_line --hex del words/th
        complete_line put words/one words/'
    is 'words/one words/three/ words/two\ words' "${lines[0]}"
    is words/three/ "${lines[1]}"
    is "" "${lines[2]:-}"
}

# Prints what a command writes to a terminal.
on_terminal() {
    script -qec "$*" /dev/null
}

@test "a terminal gets the reason at once if nothing listens there" {
    # The test owns the port: it is bound, but does not listen.
    background refusing python3 -c 'import socket, time
s = socket.socket()
s.bind(("127.0.0.1", 0))
print(s.getsockname()[1], flush=True)
time.sleep(600)'
    wait_for 10 test -s "$DIR/refusing.log"
    run on_terminal "$COFRECTL" --command-timeout 1h --endpoints \
        "127.0.0.1:$(<"$DIR/refusing.log")" get a
    has "$output" "connection refused"
    run on_terminal "$COFRECTL" --command-timeout 1h copy app/ \
        "127.0.0.1:$(<"$DIR/refusing.log")"
    has "$output" "connection refused"
    # A script waits for the destination, but not for ever.
    run ! "$COFRECTL" --command-timeout 1s copy app/ "127.0.0.1:$(<"$DIR/refusing.log")"
    kill "$(<"$DIR/refusing.pid")"
}

@test "a watch of an idle store prints notifications, and no earlier change" {
    "$COFRECTL" put idle before
    background idle "$COFRECTL" watch idle --progress-notify
    wait_for 10 grep -q '^progress notify: [0-9]' "$DIR/idle.log"
    "$COFRECTL" put idle after
    wait_for 10 grep -q after "$DIR/idle.log"
    is "PUT idle after" "$(grep -v ^progress "$DIR/idle.log" | xargs)"
    kill "$(<"$DIR/idle.pid")"
}

@test "locks are listed with their holders" {
    "$COFRECTL" put session 1 --ttl 60s
    is "no lock is held" "$("$COFRECTL" lock --list jobs/)"
    background lock "$COFRECTL" lock jobs/backup
    wait_for 10 test -s "$DIR/lock.log"
    has "$("$COFRECTL" lock --list)" '"jobs/backup"  held from 127.0.0.1 since '
    kill "$(<"$DIR/lock.pid")"
}

@test "--endpoints takes precedence over the variable" {
    run -0 env ETCDCTL_ENDPOINTS=127.0.0.1:1 "$COFRECTL" --endpoints "$(endpoints)" put x 1
    is OK "$output"
}

@test "a transaction refuses flags that it would ignore" {
    run "$COFRECTL" txn <<<$'\nput a 1 --ttl 5s\n\n'
    has "$output" "--ttl is not supported in a transaction; use --lease"
    run "$COFRECTL" txn <<<$'\nget a --at 5s\n\n'
    has "$output" "--at and --raw are not supported"
}

# bats test_tags=safety
@test "an exported prefix is imported byte for byte, in another cluster as well" {
    head -c 3000 /dev/urandom | "$COFRECTL" put 'bytes/a b'
    printf 'one\r\n  two\n\n' | "$COFRECTL" put bytes/lines
    "$COFRECTL" put bytes/session 1 --ttl 60s
    has "$("$COFRECTL" export bytes/ 2>&1 >/dev/null)" "1 key was skipped"
    "$COFRECTL" export bytes/ --relative 2>/dev/null | "$COFRECTL" import - --to copy/
    "$COFRECTL" get copy/lines --raw | cmp - <(printf 'one\r\n  two\n\n')
    cmp <("$COFRECTL" get 'copy/a b' --raw) <("$COFRECTL" get 'bytes/a b' --raw)
    run ! "$COFRECTL" export bytes/ -w json
    has "$output" '"bytes/a b" or its value is not valid UTF-8'
    printf 'a\302\205b\177\n"\360\237\224\221' | "$COFRECTL" put text/odd
    "$COFRECTL" export text/ --relative -w json | "$COFRECTL" import - --to json/
    is "0 new, 0 changed, 0 deleted" "$("$COFRECTL" diff text/ json/)"
}

# bats test_tags=safety
@test "an edit is refused if the key has changed meanwhile, and the text is kept" {
    "$COFRECTL" put shared 1
    EDITOR="$COFRECTL put shared 2 >/dev/null; echo mine >" run "$COFRECTL" edit shared
    has "$output" "was modified by another client"
    is mine "$(cat "${output##* }")"
    rm "${output##* }"
    EDITOR=false run "$COFRECTL" edit shared
    has "$output" "so nothing was changed"
}

# bats test_tags=safety
@test "an import deletes nothing after a failed or relative export, and can be undone" {
    "$COFRECTL" put keep/a 1
    "$COFRECTL" put keep/b 2
    run -3 "$COFRECTL" import - --delete-others keep/ </dev/null
    has "$output" "the input is empty"
    run -3 "$COFRECTL" import - --delete-others keep/ < <("$COFRECTL" export keep/ --relative)
    has "$output" 'the file has no keys under "keep/"'
    run -0 "$COFRECTL" import - --delete-others keep/ --dry-run <<<'keep/a: 1'
    has "$output" '- keep/b: "2"'
    run -0 "$COFRECTL" import - --delete-others keep/ <<<'keep/a: 5'
    has "$output" "To undo this import, run: "
    eval "\"\$COFRECTL\" ${lines[-1]#*cofrectl } --yes"
    is "keep/a 1 keep/b 2" "$("$COFRECTL" get --prefix keep/ | xargs)"
    run -0 "$COFRECTL" import - --delete-others keep/ <<<'{"keep/a": 6, "beside": 1}'
    has "$output" "only the changes under the prefix"
}

# bats test_tags=safety
@test "an export that fails after its first keys is no valid file" {
    head -c 100000 /dev/zero | tr '\0' x | "$COFRECTL" put partial/a
    printf '\377' | "$COFRECTL" put partial/b
    run -1 "$COFRECTL" export partial/ -w json
    is "@ the export failed here" "${lines[-1]}"
}

@test "an import leaves keys with a lease and hooks alone" {
    "$COFRECTL" put cofre/setting 1
    "$COFRECTL" put cofre/service here --ttl 1h
    "$COFRECTL" hook add quiet/ "http://$(endpoints)/changes"
    is 'cofre/setting: "1"' "$("$COFRECTL" export cofre/ 2>"$DIR/notes")"
    has "$(<"$DIR/notes")" "Webhook keys were skipped"
    is "0 new, 0 changed, 0 deleted" \
        "$("$COFRECTL" import - --delete-others cofre/ <<<'cofre/setting: 1')"
    run -1 "$COFRECTL" import - <<<'cofre/service: there'
    has "$output" 'Skipping "cofre/service" because it is attached to a lease'
    is here "$("$COFRECTL" get cofre/service --raw)"
    has "$("$COFRECTL" export cofre/hooks/)" cofre/hooks/quiet
    "$COFRECTL" hook remove quiet
    "$COFRECTL" get cofre/ --prefix -w json | "$COFRECTL" import - --to again/
    is again/cofre/setting "$("$COFRECTL" ls again/cofre/)"
}

@test "a transaction drops no words, and needs no empty lines at its end" {
    local line
    for line in $'\nput t two words' $'\nput t "open' $'\nput t "a\\x00b"' $'\nget a b c' \
        $'ver("t") = "0" and more\n\nput t 1' ''; do
        run ! "$COFRECTL" txn <<<"$line"$'\n'
    done
    is "" "$("$COFRECTL" get t)"
    printf 'ver("t") = "0"\r\n\r\nput t "two words"' | "$COFRECTL" txn
    is "two words" "$("$COFRECTL" get t --raw)"
}

@test "under the name etcdctl there are neither these commands nor these durations" {
    local words
    ln -s "$COFRECTL" "$DIR/etcdctl"
    for words in ls "put a 1 --if-absent" "lock a --try true" "lock a --ttl 5s true" "lease grant 5s" \
        "get a --context b" "get a --command-timeout 5"; do
        # shellcheck disable=SC2086 # words
        run ! "$DIR/etcdctl" $words
    done
    "$DIR/etcdctl" txn <<<$'\nput ignored two words\n\n'
    is two "$("$DIR/etcdctl" get ignored --print-value-only)"
}

@test "a held lock is given up at once or after a time, and nothing stays in its queue" {
    background held "$COFRECTL" lock jobs/held
    wait_for 10 test -s "$DIR/held.log"
    run -121 "$COFRECTL" lock jobs/held --try -- echo ran
    is "" "$output"
    run -121 "$COFRECTL" lock jobs/held --timeout 200ms -- echo ran
    is 1 "$("$COFRECTL" ls jobs/held/ | wc -l)"
    background next "$COFRECTL" lock jobs/held --timeout 1h -- echo ran
    kill "$(<"$DIR/held.pid")"
    wait_for 10 grep -q ran "$DIR/next.log"
    run -1 "$COFRECTL" --endpoints "unix://$DIR/nobody" --command-timeout 200ms lock jobs/held --try true
    has "$output" "context deadline exceeded"
}

# bats test_tags=safety
@test "mv is atomic up to the limit of a transaction, and moves more in several" {
    seq -f 'few/%03g: x' 126 | "$COFRECTL" import - >/dev/null
    is "126 keys moved" "$("$COFRECTL" mv few/ many/)"
    is 1 "$("$COFRECTL" get --prefix many/ -w json | jq '[.kvs[].mod_revision] | unique | length')"
    seq -f 'many/deep/%03g: y' 300 | "$COFRECTL" import - >/dev/null
    is 127 "$("$COFRECTL" ls many/ | wc -l)"
    "$COFRECTL" export many/ --relative >"$DIR/before"
    has "$("$COFRECTL" mv many/ more/)" "426 keys moved, in 4 transactions"
    "$COFRECTL" export more/ --relative | cmp - "$DIR/before"
    run -7 "$COFRECTL" ls many/
}

@test "run restarts or signals its command after a change, and registers it again" {
    local lease
    "$COFRECTL" put served/color red
    # shellcheck disable=SC2016 # for the other shell
    background restarted "$COFRECTL" run --env served/ --restart --register up/1=a=b --ttl 2 -- \
        sh -c 'echo "$COLOR"; exec sleep 600'
    background signaled "$COFRECTL" run --env served/ --signal SIGHUP -- \
        sh -c 'trap "echo reloaded; exit" HUP; echo ready; for _ in $(seq 6000); do sleep 0.1; done'
    wait_for 10 grep -q red "$DIR/restarted.log"
    wait_for 10 grep -q ready "$DIR/signaled.log"
    "$COFRECTL" put served/color blue
    wait_for 10 grep -q blue "$DIR/restarted.log"
    wait_for 10 grep -q reloaded "$DIR/signaled.log"
    lease=$("$COFRECTL" get up/1 -w fields --hex | sed -n 's/"Lease" : //p')
    "$COFRECTL" lease revoke "$lease"
    wait_for 10 "$COFRECTL" get up/1 --fail
    is a=b "$("$COFRECTL" get up/1 --raw)"
    kill "$(<"$DIR/restarted.pid")"
    wait_for 10 node_dead restarted
    run -7 "$COFRECTL" get up/1 --fail
}

# bats test_tags=access
@test "a context supplies what flags and variables leave open, from a private file" {
    local file=$XDG_CONFIG_HOME/cofre/contexts.yaml
    flags_of() { "$COFRECTL" --debug --command-timeout 1ms get a "$@" 2>&1 | grep -E '^ETCDCTL_(CACERT|ENDPOINTS|PASSWORD|USER)=' | xargs; }
    "$COFRECTL" context set near --endpoints "$(endpoints)"
    (cd "$DIR" && "$COFRECTL" context set far --endpoints "unix://$DIR/far" --cacert ca.pem --user ann --password 'a: #b')
    is 600 "$(stat -c %a "$file")"
    "$COFRECTL" context use far
    # Other endpoints get no credentials of the current context.
    is "ETCDCTL_CACERT= ETCDCTL_ENDPOINTS=$(endpoints) ETCDCTL_PASSWORD= ETCDCTL_USER=" "$(flags_of)"
    has "$(flags_of --context far)" "CACERT=$DIR/ca.pem ETCDCTL_ENDPOINTS=unix://$DIR/far ETCDCTL_PASSWORD=a: #b ETCDCTL_USER=ann"
    unset ETCDCTL_ENDPOINTS
    has "$(flags_of --user bob:1)" "/far ETCDCTL_PASSWORD= ETCDCTL_USER=bob:1"
    is OK "$(COFRECTL_CONTEXT=near ETCDCTL_USER=nobody:1 "$COFRECTL" put a 1 2>&1)"
    "$COFRECTL" context use near
    is OK "$("$COFRECTL" put a 1)"
    sed -i 's/^\( *password:\).*#b"$/\1 #b/' "$file"
    has "$("$COFRECTL" put a 1 2>&1)" '"contexts/far/password" is empty because # starts a comment'
    chmod 640 "$file"
    run -3 "$COFRECTL" get a
    has "$output" "other users can access"
    rm "$file"
}

@test "a narrow terminal gets a block for each member, with its whole ID" {
    local id
    id=$("$COFRECTL" member list | cut -d, -f1)
    run on_terminal "stty cols 80; $COFRECTL member list -w table; $COFRECTL endpoint status -w table"
    is 2 "$(grep -cE "^ID +$id" <<<"$output")"
    is "" "$(awk 'length > 80' <<<"$output")"
    run on_terminal "stty cols 80; $COFRECTL endpoint status -w table | cat"
    grep 'ENDPOINT.*DOWNGRADE ENABLED' <<<"$output"
}

@test "an unknown subcommand fails, also of cofre's own groups under the name etcdctl" {
    run -1 "$COFRECTL" backup verify "$DIR"
    has "$output" 'did you mean "backup prove"'
    run -1 "$COFRECTL" member lisst
    has "$output" 'did you mean "member list"'
    ln -s "$COFRECTL" "$BATS_TEST_TMPDIR/etcdctl"
    run -1 "$BATS_TEST_TMPDIR/etcdctl" backup create "$DIR"
    "$COFRECTL" backup --help
}

@test "first guesses: --version, and a count" {
    is "$("$COFRECTL" version)" "$("$COFRECTL" --version)"
    "$COFRECTL" put counted/a 1
    "$COFRECTL" put counted/b 2
    is 2 "$("$COFRECTL" get counted/ --prefix --count-only)"
    is 0 "$("$COFRECTL" get uncounted --count-only)"
}

@test "undo names the revision that restores keys which existed only in between" {
    local deleted
    "$COFRECTL" put brief/0 older
    "$COFRECTL" del brief/0
    "$COFRECTL" put brief/a 1
    deleted=$("$COFRECTL" del brief/a -w json | jq .header.revision)
    run -1 "$COFRECTL" undo --prefix brief/ --at "$deleted"
    has "$output" "\"brief/a\" was deleted at revision $deleted"
    has "$output" "use --at $((deleted - 1)) to restore it"
    "$COFRECTL" undo --prefix brief/ --at $((deleted - 1)) --yes
    is 1 "$("$COFRECTL" get brief/a --print-value-only)"
}
