#!/bin/bash
# Generates man pages and shell completions from the programs' help output, in a directory with the
# same layout as /usr/share:
#   deploy/release/manuals.sh DIR
# BUILD is a build directory whose binaries run on this machine.
set -euo pipefail

here=$(cd "$(dirname "$0")/../.." && pwd)
BUILD=${BUILD:-$here/build}
out=${1:?usage: deploy/release/manuals.sh DIR}
umask 022
rm -rf "$out"

number() { # PAGE: with its section
    case $1 in
    cofrectl) echo 'cofrectl (1)' ;;
    *) echo "${1//-/\\-} (8)" ;;
    esac
}

page() { # NAME SECTION SUMMARY OTHER OTHER
    local date
    date=$(date -u -d "@$("$here/deploy/release/epoch.sh")" +%F)
    printf '.TH %s %s %s "cofre %s" ""\n.SH NAME\n%s \\- %s\n.SH DESCRIPTION\n' \
        "${1^^}" "$2" "$date" "$(<"$here/VERSION")" "$1" "$3"
    awk -f "$here/deploy/release/manuals/roff.awk" -f "$here/deploy/release/manuals/help.awk"
    printf '.SH SEE ALSO\n.BR %s ,\n.BR %s\n' "$(number "$4")" "$(number "$5")"
}

# Prints the help of cofrectl and of each subcommand, each after a line "# COMMAND".
all_commands() { # WORD...
    local help word
    help=$("$BUILD/cofrectl" "$@" --help)
    [[ $# == 0 ]] || echo "# cofrectl $*"
    grep -v '^Use "cofrectl' <<<"$help"
    while read -r word; do
        [[ $word == help ]] || all_commands "$@" "$word"
    done < <(awk '/^Flags:|^Usage:/ { here = 0 } here && /^  [a-z]/ { print $1 }
        /^[A-Z].* [Cc]ommands:?$/ { here = 1 }' <<<"$help")
}

install_page() { # FILE; the page on stdin
    mkdir -p "$(dirname "$out/man/$1")"
    gzip -n9 >"$out/man/$1.gz"
}

"$BUILD/cofre" --help |
    page cofre 8 "distributed key-value store compatible with the etcd v3 API" \
        cofre-start cofrectl | install_page man8/cofre.8
sh "$here/deploy/init/help.sh" |
    page cofre-start 8 "start a node in a cluster that bootstraps and repairs itself" \
        cofre cofrectl | install_page man8/cofre-start.8
{
    all_commands
    echo "# Global flags"
    "$BUILD/cofrectl" options
} | page cofrectl 1 "command-line client for cofre and etcd" \
    cofre cofre-start | install_page man1/cofrectl.1

mkdir -p "$out/bash-completion/completions" "$out/zsh/site-functions" \
    "$out/fish/vendor_completions.d"
"$BUILD/cofrectl" completion bash >"$out/bash-completion/completions/cofrectl"
"$BUILD/cofrectl" completion zsh >"$out/zsh/site-functions/_cofrectl"
"$BUILD/cofrectl" completion fish >"$out/fish/vendor_completions.d/cofrectl.fish"
