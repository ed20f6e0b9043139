#!/usr/bin/env bats
# The web console in a real browser. PICTURES names a folder for its screenshots.
load ../helper
load ../users
load ../browser
load ../console

# Most tests share one node and one browser, and have prefixes of their own. The others start nodes
# in a new $DIR.
setup_file() {
    cluster_init 1 --ui write
    cluster_start
    browser_start
    export BROWSER SHARED=$DIR
}

teardown_file() {
    browser_stop
    cluster_stop
}

setup() {
    cd "$BATS_TEST_TMPDIR" || exit
    open_page about:blank
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || page_text | head -n 60
    show_logs
    [ "$DIR" = "$SHARED" ] || cluster_stop
}

@test "100,000 keys: page by page, search within names, sizes" {
    [ -x "$BUILD/bench/load" ] || make -s -C "$ROOT" BUILD="$BUILD" "${BUILD#"$ROOT"/}/bench/load"
    "$BUILD/bench/load" "127.0.0.1:$(<"$DIR/1.client")" 100000 16 0 256 ordered
    for i in 1 2 3; do ctl put "app/a/$i" 1; ctl put "zoo/Lion$i" 1; done >/dev/null
    open_console keys
    wait_for 10 page_has "app/"
    wait_for 10 page_has "3 keys"
    page_has k000000001
    is 100 "$(js 'return document.querySelectorAll(".tree .link").length')"
    press More
    rows_are() { [ "$(js 'return document.querySelectorAll(".tree .link").length')" = "$1" ]; }
    wait_for 10 rows_are 200
    # With a prefix and another separator: folders of 10,000 keys each.
    fill_in prefix k00009
    press Show
    wait_for 10 page_has 0045
    fill_in prefix ""
    fill_in separator 0000
    press Show
    wait_for 10 page_has "zoo/Lion1"
    keep_picture keys
    # 1,000 names contain 777 at two places; the page adds them by the hundred.
    fill_in contains 777
    press Show
    wait_for 10 rows_are 100
    page_has k000000777
    press More
    wait_for 10 rows_are 200
    fill_in contains lion
    press Show
    wait_for 20 rows_are 3
    is '#keys/?lion' "$(js 'return location.hash')"
    has "$(page_text)" "keys scanned"
    fill_in contains "no such name"
    press Show
    wait_for 20 page_has "Nothing here."

    ctl put zoo/hippo "$(printf 'x%.0s' $(seq 3000))"
    open_console sizes
    first_row() { has "$(js 'return document.querySelector("td").parentElement.innerText')" "$1"; }
    wait_for 20 page_has "100,00"
    wait_for 10 first_row $'zoo/ …\t4\t3.0 kB'
    press "Individual keys"
    wait_for 20 first_row $'zoo/hippo\t1\t3.0 kB'
    keep_picture sizes
    press "zoo/hippo"
    wait_for 10 page_has "Modified at revision"
}

# bats test_tags=access
@test "keys and values are escaped as text" {
    local evil='<img src=x onerror=document.title="caught">' view
    ctl put "evil/$evil" "<script>document.title='caught'</script>$evil"
    ctl put evil/json '{"a":[1,2],"b":12345678901234567890}'
    printf '{"key":"%s","value":"%s"}' "$(printf 'evil/bin\377' | base64)" \
        "$(printf '\000\001\377' | base64)" >binary
    curl -sf "$(node_url 1)/v3/kv/put" -d @binary
    ctl role add "$evil"
    open_console keys/evil/
    wait_for 10 page_has "$evil"
    press "$evil"
    wait_for 10 page_has "<script>document.title"
    press json
    wait_for 10 page_has '"a": ['
    page_has '"b": 12345678901234567890'
    press 'bin\xff'
    wait_for 10 page_has "00 01 ff"
    for view in sizes/evil/ users; do
        open_console "$view"
        wait_for 10 page_has "$evil"
    done
    is cofre "$(js 'return document.title')"
    is 0 "$(js 'return document.querySelectorAll("main img, main script").length')"
    ctl role delete "$evil"
}

@test "each prefix and key has an address, for links, reload and Back" {
    ctl put 'link/two words!' here
    ctl put link/other there
    open_console 'keys/link/!link/two%20words%21'
    wait_for 10 page_has here
    page_has other
    press other
    wait_for 10 page_has there
    is '#keys/link/!link/other' "$(js 'return location.hash')"
    js 'history.back()' >/dev/null
    wait_for 10 page_has here
    js 'location.reload()' >/dev/null
    wait_for 10 page_has here
}

@test "the history of a key across deletions, its caller, and restoring a value" {
    local lease
    lease=$(ctl lease grant 900 | cut -d' ' -f2)
    ctl put past/color $'red\ngreen'
    ctl put past/color $'red\nblue'
    ctl del past/color
    open_console keys/past/
    wait_for 10 page_has "Nothing here."
    press "Deleted keys"
    wait_for 10 page_has past/color
    press past/color
    wait_for 10 page_has "The key past/color does not exist."
    wait_for 10 page_has deleted
    page_has "$(date +%Y)"
    page_has "127.0.0.1 · revision"
    open_change() { js 'document.querySelectorAll("summary")[arguments[0]].click()' "$1" >/dev/null; }
    changed() { js 'return [...document.querySelectorAll("pre del, pre ins")].map((l) => l.textContent).join()'; }
    is_changed() { [ "$(changed)" = green,blue ]; }
    open_change 1
    wait_for 10 is_changed
    keep_picture history
    press "Restore this value"
    page_has "This restores past/color to its value at revision"
    ctl put past/color green --lease "$lease"
    press Save
    wait_for 10 page_has "The key has changed since you opened it"
    is green "$(ctl get past/color --print-value-only)"
    press Cancel
    open_key past/color
    page_has "min left"
    wait_for 10 page_has deleted
    open_change 2
    wait_for 10 page_has "Restore this value"
    press "Restore this value"
    press Save
    has_value() { [ "$(ctl get past/color --print-value-only)" = "$1" ]; }
    wait_for 10 has_value $'red\nblue'
    has "$(ctl lease timetolive "$lease" --keys)" "[past/color]"
}

@test "a folder: folders first, values and lifetimes, colours, copy and download" {
    seq -f 'browse/a%03g: x' 150 | ctl import - >/dev/null
    ctl put browse/zone/one 1
    ctl put browse/a001 $'name: "<b>" # note\nport: 5432\n' --ttl 3h
    ctl put browse/a002 '{"on":true}'
    open_console keys/browse/
    row_is() { is "$2" "$(js 'return document.querySelectorAll(".tree li")[arguments[0]].textContent' "$1")"; }
    wait_for 10 row_is 0 "zone/1 key"
    wait_for 10 row_is 1 'a001name: "<b>" # note port: 5432 3 h left'
    coloured() { is "$2" "$(js 'return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent.trim()).join()' "$1")"; }
    press a002
    wait_for 10 coloured "pre.json :is(.name, .literal)" '"on",true'
    press a001
    wait_for 10 coloured "pre.yaml :is(.name, .literal)" name:,port:,5432
    is "$(ctl get browse/a001 --raw)" "$(js 'return document.querySelector("pre").textContent')"
    browser_set Browser.setDownloadBehavior "{\"behavior\":\"allow\",\"downloadPath\":\"$PWD\"}"
    press Download
    wait_for 10 test -s a001
    ctl get browse/a001 --raw | cmp - a001
    # Only real input may use the clipboard.
    js 'addEventListener("copy", (event) => { document.title = event.clipboardData.getData("text/plain"); });
        [...document.querySelectorAll("button")].find((b) => b.textContent === "Copy name").focus()' >/dev/null
    type_key Enter '\r' 13
    wait_for 10 page_has Copied.
    is browse/a001 "$(js 'return document.title')"
}

@test "keys are created and uploaded in a folder, and it is deleted after a preview" {
    ctl put tidy/db/host h
    ctl put tidy/dbx stays
    open_console keys/tidy/db/
    wait_for 10 press "New key"
    fill_in key port
    fill_in value 5432
    press Save
    wait_for 10 shows_key tidy/db/port
    press "Replace with file"
    choose_file any
    press Save
    wait_for 10 has_bytes tidy/db/port '\000\377\r'
    wait_for 10 page_has "binary, 3 B"
    press Upload
    choose_file ca.der
    press Save
    wait_for 10 shows_key tidy/db/ca.der
    has_bytes tidy/db/ca.der '\000\377\r'
    press "Delete folder"
    wait_for 10 page_has $'Delete 3 keys in tidy/db/?\ntidy/db/ca.der\ntidy/db/host'
    ctl put tidy/db/late 1
    js 'document.querySelector("dialog button").click()' >/dev/null
    wait_for 10 page_has "so nothing was deleted"
    press Cancel
    press "Delete folder"
    wait_for 10 page_has "Delete 4 keys"
    js 'document.querySelector("dialog button").click()' >/dev/null
    wait_for 10 page_has stays
    is tidy/dbx "$(ctl ls tidy/)"
}

@test "leases, and who holds and awaits a lock" {
    local lease
    lease=$(ctl lease grant 900 | cut -d' ' -f2)
    for i in 1 2 3 4; do ctl put "leased/$i" 1 --lease "$lease"; done
    background holder "$COFRECTL" --endpoints "$(endpoints)" elect jobs/nightly worker-7
    wait_for 10 has_keys jobs/nightly/ 1
    background waiter "$COFRECTL" --endpoints "$(endpoints)" elect jobs/nightly worker-8
    wait_for 10 has_keys jobs/nightly/ 2
    open_console leases
    wait_for 20 page_has "worker-7, 127.0.0.1"
    run ! page_has worker-8
    has "$(js 'return document.querySelector("td").parentElement.lastChild.textContent')" 1
    wait_for 10 page_has "leased/1, leased/2, leased/3 + 1"
    keep_picture leases
}

@test "an edit overwrites no concurrent change and keeps the lease" {
    local lease
    lease=$(ctl lease grant 900 | cut -d' ' -f2)
    ctl put edit/color red --lease "$lease"
    open_key edit/color
    press Edit
    fill_in value blue
    press Save
    wait_for 10 has_bytes edit/color blue
    has "$(ctl lease timetolive "$lease" --keys)" "[edit/color]"

    open_key edit/color
    press Edit
    fill_in value mine
    ctl put edit/color theirs --lease "$lease"
    press Save
    wait_for 10 page_has "The key has changed since you opened it"
    has_bytes edit/color theirs
    press Cancel
    press Delete
    wait_for 10 page_has "Delete the key edit/color?"
    js '[...document.querySelectorAll("dialog button")][0].click()' >/dev/null
    wait_for 10 page_has "The key has changed since you opened it"
    has_bytes edit/color theirs
    press Cancel

    press "New key"
    fill_in key edit/color
    fill_in value mine
    press Save
    wait_for 10 page_has "The key edit/color already exists"
    has_bytes edit/color theirs
    fill_in key edit/shape
    press Save
    wait_for 10 has_bytes edit/shape mine

    open_key edit/color
    press Delete
    wait_for 10 page_has "Delete the key edit/color?"
    js '[...document.querySelectorAll("dialog button")][0].click()' >/dev/null
    wait_for 10 page_has "The key edit/color does not exist."
    is "" "$(ctl get edit/color)"
}

@test "the editor preserves values exactly, or refuses to edit them" {
    local -A values=([dos]='a\r\nb\r\n' [mac]='a\rb' [unix]='\n\na\nb\n' [bom]='\357\273\277a\r\nb'
        [tabs]='\ta \v\f b ')
    local key
    for key in "${!values[@]}"; do
        # shellcheck disable=SC2059 # with escapes
        printf "${values[$key]}" | ctl put "exact/$key"
    done
    # shellcheck disable=SC2059 # as above
    printf 'a\r\nb\n' | ctl put exact/mixed
    printf 'a\001' | ctl put exact/binary
    for key in "${!values[@]}"; do
        open_key "exact/$key"
        press Edit
        press Save
        has_version() { [ "$(ctl get "$1" -w json | jq '.kvs[0].version')" = "$2" ]; }
        wait_for 10 has_version "exact/$key" 2
        has_bytes "exact/$key" "${values[$key]}"
    done
    open_key exact/dos
    press Edit
    fill_in value $'a\nnew\n'
    press Save
    wait_for 10 has_bytes exact/dos 'a\r\nnew\r\n'
    for key in mixed binary; do
        open_key "exact/$key"
        run ! press Edit
    done
}

@test "the editor reports invalid JSON, and formats it without changing numbers" {
    ctl put json/config '{"port":1,"port":2,"id":12345678901234567890,"none":{},"text":"a{,\"}"}'
    open_key json/config
    press Edit
    page_has "Valid JSON"
    fill_in value '{"port":1,}'
    page_has "Invalid JSON: "
    is true "$(js 'return [...document.querySelectorAll("dialog button")].find((b) => b.textContent === "Format").disabled')"
    fill_in value '{"port":1,"port":2,"id":12345678901234567890,"none":{},"text":"a{,\"}"}'
    press Format
    press Save
    wait_for 10 has_bytes json/config \
        '{\n  "port": 1,\n  "port": 2,\n  "id": 12345678901234567890,\n  "none": {},\n  "text": "a{,\\"}"\n}'
    # Other texts are no faulty JSON.
    ctl put json/word red
    open_key json/word
    press Edit
    run ! page_has "alid JSON"
}

@test "of a long value the beginning is shown, and of its change the changed lines" {
    seq 20000 >long
    ctl put long/list <long
    sed -i s/^9000$/changed/ long
    ctl put long/list <long
    open_key long/list
    js 'document.querySelector("summary").click()' >/dev/null
    has_difference() {
        is $'…\n8997\n8998\n8999\n9000changed9001\n9002\n9003\n…' \
            "$(js 'return document.querySelector("details pre").textContent')"
    }
    wait_for 10 has_difference
    is 0 "$(js 'return Number(document.querySelector("pre.text").textContent.includes("20000"))')"
    press "$(js 'return document.querySelector("pre.text button").textContent')"
    is 1 "$(js 'return Number(document.querySelector("pre.text").textContent.includes("20000"))')"
}

@test "a paused and resumed watch has every event once" {
    open_console watch
    fill_in prefix w/
    press Start
    wait_for 10 page_has "Live."
    local i
    for i in $(seq 60); do
        ctl put "w/$i" "$i" >/dev/null
        case $i in
        20) press Pause ;;
        40) press Resume ;;
        esac
    done
    wait_for 10 page_has "w/60 = 60"
    is "$(seq 60 | tac | xargs)" "$(js 'return [...document.querySelectorAll(".events strong")]
        .map((e) => e.textContent.slice(2)).join(" ")')"
    keep_picture watch
}

# bats test_tags=access
@test "users see and do what their roles allow" {
    cluster_init 1 --bcrypt-cost 4 --ui write
    cluster_start
    ctl put secret s3cret
    add_people
    open_console keys
    wait_for 10 page_has "Log in to see more"
    fill_in user ann
    fill_in password wrong
    press "Log in"
    wait_for 10 page_has "Incorrect user name or password."
    fill_in password ann-canary
    press "Log in"
    wait_for 10 page_has "You have read access to:"
    run ! page_has "do not have permission"
    press "New key"
    fill_in key elsewhere
    press Save
    wait_for 10 page_has "You do not have permission to do this."
    press Cancel
    press app/
    wait_for 10 page_has "Nothing here."
    press Users
    wait_for 10 page_has "Read and write: app/ …"
    run ! page_has root
    press Keys
    wait_for 10 page_has "Nothing here."
    press "New key"
    fill_in value 1
    fill_in key color
    press Save
    wait_for 10 shows_key app/color
    is "$(printf 'app/color\n1')" "$(as_ann get app/color)"
    # The login survives a reload. Nothing is stored beyond the tab's lifetime.
    js 'location.reload()' >/dev/null
    wait_for 10 page_has "Log out: ann"
    wait_for 10 page_has color
    is "0 " "$(js 'return `${localStorage.length} ${document.cookie}`')"
    # A search for which the user lacks permissions finds what the user may read.
    press "All keys"
    fill_in contains COL
    press Show
    wait_for 10 page_has app/color
    # What the roles do not permit is not offered.
    as_root put shared/motd hello
    as_root role grant-permission app read shared/ --prefix
    press "Log out: ann"
    wait_for 10 page_has "Log in to see more"
    fill_in user ann
    fill_in password ann-canary
    press "Log in"
    wait_for 10 page_has "Log out: ann"
    open_key shared/motd
    for name in Edit Delete "New key" Upload "Delete folder"; do run ! press "$name"; done
    press Cluster
    wait_for 10 eval 'page_text | grep -E "of the [0-9.,]+.[kMG]B quota"'
    for name in Compact Defragment; do run ! press "$name"; done
    press Watch
    wait_for 10 press Start
    wait_for 10 page_has "You do not have permission to do this."
    run ! page_has "rpc error"
    press "Log out: ann"
    wait_for 10 page_has "Log in to see more"
    is 0 "$(js 'return sessionStorage.length')"
}

# bats test_tags=access
@test "without the flag the page is read-only; --ui off" {
    cluster_init 1
    cluster_start
    ctl put a/b 1
    ctl put c 1
    local view before after
    before=$(ctl endpoint hashkv)
    for view in cluster 'keys/!c' watch leases sizes users; do
        open_console "$view"
        js 'const seen = new Set();
            for (let i = 0; i < 25; i++) {
                for (const b of document.querySelectorAll("main button")) {
                    if (!seen.has(b)) { seen.add(b); b.click(); }
                }
                await new Promise((done) => setTimeout(done, 50));
            }' >/dev/null
        is 0 "$(js 'return document.querySelectorAll("dialog").length')"
    done
    after=$(ctl endpoint hashkv)
    is "$before" "$after"
    is '{"writes":false}' "$(curl -s "$(node_url 1)/ui/settings.json")"
    node_stop 1
    node_start 1 --ui off
    wait_for 15 node_healthy 1
    is 404 "$(curl -s -o /dev/null -w '%{http_code}' "$(node_url 1)/ui/")"
}

@test "360 pixels wide, dark, in both languages" {
    local view
    ctl put "narrow/a-rather-long-name/$(printf 'x%.0s' $(seq 200))" 1 --lease "$(ctl lease grant 900 | cut -d' ' -f2)"
    ctl put narrow/binary "$(printf '\001%.0s' $(seq 200))"
    browser_set Emulation.setDeviceMetricsOverride \
        '{"width":360,"height":740,"deviceScaleFactor":1,"mobile":true}'
    browser_set Emulation.setEmulatedMedia \
        '{"features":[{"name":"prefers-color-scheme","value":"dark"}]}'
    for view in cluster keys 'keys/narrow/!narrow/binary' watch leases sizes/narrow/ users; do
        open_console "$view"
        wait_for 10 page_has "1 of 1 member healthy."
        is "360 360" "$(js 'return `${innerWidth} ${document.documentElement.scrollWidth}`')"
        keep_picture "phone-${view%%/*}"
        # All controls have names and can be reached by the tab key.
        is "" "$(js 'return [...document.querySelectorAll("button, a, input, select, textarea, summary, pre")]
            .filter((e) => !e.hidden && (e.tabIndex < 0 || !(e.labels?.length || e.ariaLabel || e.textContent.trim())))
            .map((e) => e.outerHTML).join()')"
    done
    is "rgb(18, 24, 23)" "$(js 'return getComputedStyle(document.documentElement).backgroundColor')"
    js 'const s = document.querySelector("select"); s.value = "pt";
        s.dispatchEvent(new Event("change"))'
    wait_for 10 page_has "1 de 1 membro saudável."
    is pt "$(js 'return document.documentElement.lang')"
    open_console keys
    js 'location.reload()' >/dev/null
    wait_for 10 page_has "Todas as chaves"
    is "1 chave|2.000 chaves|4,2 MB" "$(js 'const { say } = await import("./words.js"), { bytes } = await import("./page.js");
        localStorage.clear();
        return [say("keyCount", { count: 1 }), say("keyCount", { count: 2000 }), bytes(4.2e6)].join("|")')"
    # Each text exists in each language.
    is "" "$(js 'return fetch("words.js").then((answer) => answer.text()).then((text) => {
        const [en, pt] = text.split("export")[0].split(/^    pt: /m).map((part) => [...part.matchAll(/(\w+): "/g)].map(([, id]) => id));
        return [...en.filter((id) => !pt.includes(id)), ...pt.filter((id) => !en.includes(id))].join();
    })')"
    browser_set Emulation.clearDeviceMetricsOverride '{}'
    browser_set Emulation.setEmulatedMedia '{"features":[]}'
}

@test "a key is opened, read and left by keyboard" {
    ctl put keyboard/a 1
    ctl put keyboard/b 2
    open_console keys/keyboard/
    wait_for 10 page_has "All keys"
    wait_for 10 js 'document.querySelector(".tree .link").focus()'
    focused() { is "$1" "$(js 'return document.activeElement.firstChild.textContent')"; }
    type_key Tab "" 9
    wait_for 5 focused b
    type_key Enter '\r' 13
    wait_for 10 page_has "Modified at revision"
    wait_for 5 focused "$(js 'return document.querySelector("section.card").textContent')"
    type_key Escape "" 27
    wait_for 5 focused b
}

@test "the fullest quotas" {
    ctl quota set "<b>limited/" --keys 4
    open_console cluster
    wait_for 20 page_has "<b>limited/"
}

@test "the size of the page's files" {
    local file sum=0
    for file in "$ROOT"/node/features/console/ui/*.{html,css,js,svg}; do
        sum=$((sum + $(curl -s "$(node_url 1)/ui/${file##*/}" --compressed | wc -c)))
    done
    echo "$sum bytes"
    [ "$sum" -gt 10000 ]
    [ "$sum" -lt 120000 ]
}
