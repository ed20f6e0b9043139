#!/usr/bin/env bats
# The console's status, findings and members while members fail. PICTURES names a directory for
# screenshots.
load ../helper
load ../browser
load ../console
load ../standby

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || page_text | head -n 60
    show_logs
    browser_stop
    cluster_stop
}

# Prints the text of the card for a finding about the first member.
card_of() { # NAME FIELDS
    js 'const { state } = await import("./cluster.js"), { card } = await import("./findings.js");
        return card({ name: "'"$1"'", severity: "warning", member_id: state().members[0].id,
            cause: "a <b>", consequence: "so", remedy: "do", '"$2"' }, state()).textContent'
}

text_of() { # SELECTOR
    js 'return [...document.querySelectorAll(arguments[0])].map((one) => one.textContent).join()' "$1"
}

# The status, the finding and the failed members have the color of one severity.
have_one_color() { # FINDING
    is 1 "$(js 'return new Set([...document.querySelectorAll(`.verdict, .failed, [data-finding=${arguments[0]}]`)]
        .map((one) => getComputedStyle(one).borderLeftColor)).size' "$1")"
}

@test "the status follows a cluster that loses a member, its quorum, and the page's node" {
    cluster_init 3
    cluster_start
    browser_start
    open_console cluster
    wait_for 20 page_has "3 of 3 members healthy. The cluster can tolerate 1 failure."
    local i lead third
    lead=$(leader) third=$(id_of 3)
    is "m${lead}Leader" "$(text_of '.title:has(.badge)')"
    page_has "cofre $(<"$ROOT/VERSION")"
    # The node has queried the status of the other members.
    is 3 "$(js 'return document.querySelectorAll("[data-member] meter").length')"
    for i in 1 2 3; do ctl put "greeting/$i" hello; done
    page_has "Linearizable read latency"
    # The clients and keys with the most load, one of which is this page.
    wait_for 20 page_has "greeting/"
    has "$(text_of "[data-load] td")" 127.0.0.1
    # A new visitor sees the load before the visit.
    has_load() { [ "$(js 'return document.querySelector(".chart polyline").points.length')" -gt 1 ]; }
    wait_for 20 has_load
    has "$(text_of .plot)" "0−15 min−10 min−5 minnow"
    keep_picture cluster
    # The caller of a change is known only to the member that it was made through.
    ctl_on 2 put by/second hello
    open_console 'keys/by/!by/second'
    wait_for 10 page_has "127.0.0.1 · revision"
    open_console cluster

    has "$(card_of member_unready 'repair: { percent: 40 }')" "damaged store with a copy: 40%"
    has "$(card_of witness_unavailable 'witness_error: "no response"')" "m1 cannot use the witness: no response"
    has "$(card_of waits_for_newer 'newer: { members: "m2", entries: "7" }')" \
        "m1 is waiting for m2, which has had newer data since an unknown time or earlier (at least 7 entries)"
    has "$(card_of quota 'store: { used_bytes: "790", limit_bytes: "1000", growth_bytes_per_hour: "30" }')" \
        "79% of its 1.0 kB quota; at 30 B per hour, it will be full in 7 h"
    # Older members send no fields, and later ones have other findings.
    for i in member_unready witness_unavailable waits_for_newer quota of_a_later_version; do
        is "Warning A <b>So. Do. " "$(card_of "$i" "")"
    done
    has "$(card_of open_access 'cause: "m1 serves", severity: "info"')" "Note m1 serves"

    node_signal 2 STOP
    sleep 1
    node_signal 2 CONT
    wait_for 20 page_has "m2 stalled for "
    node_kill 3
    wait_for 30 page_has "2 of 3 members healthy. The cluster will become unavailable if a member fails."
    # A new visitor sees for how long, and how to find and to remove the member.
    wait_for 30 grep -q '"finding":"member_down".*m3' "$DIR/1.log"
    open_page about:blank
    open_console cluster
    wait_for 30 page_has "cofrectl member remove $third"
    is 1 "$(page_text | grep -c "m3 has not responded for")"
    [[ $(text_of .failed) =~ ^m3DownLast\ contact([3-9]|[0-9]{2,}|2\ min).*$third.*$(peer_url 3) ]]
    have_one_color member_down
    is true "$(js 'const top = (selector) => document.querySelector(selector).offsetTop;
        return top("[data-finding]") < top("[data-member]")')"
    keep_picture findings

    # A request that needs the quorum would delay the members by seven seconds.
    node_kill 2
    wait_for 20 grep -q '"finding":"no_majority"' "$DIR/1.log"
    open_page about:blank
    open_console cluster
    run ! page_has "This node has not responded"
    wait_for 5 page_has "Quorum is lost: m2, m3 are not responding"
    is "No leader" "$(text_of ".verdict strong")"
    is "" "$(text_of .leader)"
    have_one_color no_majority
    keep_picture no-leader

    node_start 2
    node_start 3
    wait_for 30 page_has "3 of 3 members healthy"
    node_kill 1
    wait_for 40 page_has "This node has not responded for"
    is "" "$(text_of "[data-member]")"
}

@test "standbys have their lag, and do not count as voters" {
    sites_init 1 2
    sites_start
    browser_start
    open_console cluster
    wait_for 20 page_has "1 of 1 member healthy. 2 of 2 standbys healthy."
    wait_for 20 has_lines 1 '^m2StandbyStandby lag0 revisions, [0-9.]* s' text_of '[data-member=m2]'
    node_kill 3
    ctl_on 1 put a 1
    wait_for 30 has_lines 1 '^m3Down.*Standby lag1 revision, ' text_of '[data-member=m3]'
    keep_picture standbys
    node_kill 1
    open_full_page "$(node_url 2)/ui/#cluster"
    wait_for 30 page_has "Standby cut off"
    keep_picture standby-cut-off
}
