# Functions for keys as URLs.

kv() { # CURL-ARG...: the body and the status, in one line
    curl -sS --globoff --path-as-is --max-time 60 -w ' %{http_code}' "$@" | tr -s '\n ' ' '
}

etag_of() { # CURL-ARG...: the ETag of the response, without quotes
    curl -s -o /dev/null -D - "$@" | tr -d '\r' | sed -n 's/^etag: "\(.*\)"$/\1/Ip'
}

metric() { # NAME [MEMBER]: the sum of the lines that begin with NAME
    curl -s "$(node_url "${2:-1}")/metrics" |
        awk -v name="$1" 'index($0, name) == 1 { sum += $NF } END { printf "%d\n", sum }'
}

has_watchers() { # COUNT [MEMBER]
    is "$1" "$(metric etcd_debugging_mvcc_watcher_total "${2:-1}")"
}

# follow NAME CURL-ARG...: writes an event stream to $DIR/NAME.log.
follow() {
    background "$1" curl -sSN --max-time 300 -H 'Accept: text/event-stream' "${@:2}"
}

logged() { # NAME PATTERN
    grep -q -- "$2" "$DIR/$1.log"
}

# Runs the tasks of key_url.txt on an empty store. Those with TEXT are left out.
run_tasks() { # URL [TEXT]
    local task expected words
    while IFS='|' read -r task expected; do
        case $task in "#"* | "" | *"${2:-#}"*) continue ;; esac
        eval "words=(${task//KV/$1/kv})"
        echo "$task"
        has " $(cd "$ROOT" && kv --compressed "${words[@]}")" "$expected"
    done <"$ROOT/tests/e2e/key_url.txt"
}
