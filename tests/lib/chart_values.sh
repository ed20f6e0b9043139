#!/bin/sh
# Generates the tables of the chart's values from helm/cofre/values.yaml. They follow
# the heading "## Values" of docs/reference/chart.md. Also generates files/defaults.yaml, because
# templates cannot read values.yaml.
#   tests/lib/chart_values.sh          prints the tables
#   tests/lib/chart_values.sh write    replaces the tables of the page, and that file
#   tests/lib/chart_values.sh check    fails if one of them is outdated
# A comment in values.yaml describes the value below it; "## ..." is a heading. A value
# without a comment is shown in the row of the previous value that has one.
set -eu
here=$(cd "$(dirname "$0")/../.." && pwd)
page=$here/docs/reference/chart.md

tables() {
    awk '
    function flush_row() {
        if (name == "") return
        gsub(/\|/, "\\|", text)
        printf "| `%s` | %s | %s |\n", name, shown == "" ? "" : "`" shown "`", text
        name = shown = ""
    }
    /^## / {
        flush_row()
        printf "\n### %s\n| value | default | |\n|---|---|---|\n", substr($0, 4)
        next
    }
    /^ *# / {
        flush_row()
        sub(/^ *# /, "")
        comment = comment (comment == "" ? "" : " ") $0
        next
    }
    /^ *$/ { comment = ""; next }
    {
        depth = (match($0, /[^ ]/) - 1) / 2
        key = $1
        value = $0
        sub(/^ *[^ ]* */, "", value)
        sub(/:$/, "", key)
        path[depth] = depth ? path[depth - 1] "." key : key
        if (comment != "") {
            name = path[depth]
            text = comment
            comment = ""
            shown = value
        } else if (name != "" && value != "") {
            part = substr(path[depth], length(name) + 2) ": " value
            shown = shown (shown == "" ? "" : ", ") part
        }
    }
    END { flush_row() }' "$here/helm/cofre/values.yaml"
}

defaults() {
    echo "# values.yaml without its comments, made by tests/lib/chart_values.sh."
    grep -vE '^ *(#|$)' "$here/helm/cofre/values.yaml"
}

case ${1:-} in
'') tables ;;
write)
    sed '/^## Values$/q' "$page" >"$page.new"
    tables >>"$page.new"
    mv "$page.new" "$page"
    defaults >"$here/helm/cofre/files/defaults.yaml"
    ;;
check)
    sed '/^## Values$/q' "$page" | {
        cat
        tables
    } | diff "$page" -
    defaults | diff "$here/helm/cofre/files/defaults.yaml" -
    ;;
*)
    echo "usage: tests/lib/chart_values.sh [write|check]" >&2
    exit 1
    ;;
esac
