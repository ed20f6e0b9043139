#!/usr/bin/env bats
# The times that a member records for its revisions.
load ../helper

teardown() {
    show_logs
    cluster_stop
}

@test "a write at the very start of a second is not dated to the previous second" {
    cluster_init 1
    cluster_start
    /usr/bin/python3 - "$(<"$DIR/1.client")" <<'END'
import http.client, json, sys, time

link = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=30)

def call(path):
    link.request("POST", "/v3/" + path, '{"key": "aw=="}')
    return json.load(link.getresponse())

for _ in range(3):
    call("kv/put")
    second = int(time.time()) + 1
    time.sleep(max(0, second - time.time() - 0.01))
    while time.time() < second:
        pass
    call("kv/put")
    change = call("times/history")["changes"][0]
    assert int(change["to_s"]) >= second, (change, second)
END
}
