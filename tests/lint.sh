#!/bin/sh
# Checks the source tree against the project's rules. Each violation is printed as file:line and
# the reason.
#   tests/lint.sh [RULE...]
# Rules: layers, symbols, executors, pure, format, shell, checks, cppcheck, types, paths, citations,
# signposts (default: all). A rule whose program is not installed is skipped with a message.
# With CHANGED=1 the rules format and shell check only files that have changed since the last
# run without violations.
set -u

cd "$(dirname "$0")/.." || exit 2
BUILD=${BUILD:-build}
kept=$BUILD/passed/lint
work=$(mktemp -d) || exit 2
trap 'rm -rf "$work"' EXIT

list_files() {
    if [ -e .git ] && command -v git >/dev/null; then
        git ls-files -co --exclude-standard | while read -r file; do
            [ ! -f "$file" ] || echo "$file"
        done
    else
        find . -path ./build -prune -o -type f -print | sed 's,^\./,,'
    fi | LC_ALL=C sort -u
}
list_files >"$work/files"
grep -E '^(node|client)/.*\.[ch]$' "$work/files" >"$work/sources"
xargs -d '\n' sha256sum <"$work/files" >"$work/sums"
if [ -n "${CHANGED:-}" ] && [ -f "$kept" ]; then
    LC_ALL=C sort "$kept" "$kept" "$work/sums" | uniq -u | cut -c67-
else
    cat "$work/files"
fi >"$work/changed"
grep -E '\.[ch]$' "$work/changed" >"$work/c"

# Compares #include "..." lines with the USES_ lines of the Makefile. A module may include headers
# of its own folder and the public headers of the modules that it uses. All headers of base/ and
# client/backup/ and those that protoc generates for proto are public. USES_ lines name only
# modules that precede them, so that no layer includes a higher one. server/ and the features meet
# in features/feature.h, which includes api/call.h. Only features and the client use proto/features/.
lint_layers() {
    make -s --no-print-directory layers >"$work/layers" || return 1
    # Rows must be changed by kvdb's functions, because a defragmentation copies only those
    # changes.
    if grep -v '^node/storage/kvdb/' "$work/sources" |
        xargs grep -HnE '\bmdb_(put|del|drop|cursor_put|cursor_del)\(' >"$work/out"; then
        sed 's/$/   only kvdb changes rows (kvdb_row_put ...)/' "$work/out"
        return 1
    fi
    xargs grep -Hn '^[ 	]*#[ 	]*include[ 	]*"' <"$work/sources" |
        awk -v layers="$work/layers" -v protos="$(cd node/wire/proto/features && echo *.proto)" '
        function fail(why) { printf "%s:%s: %s\n", file, line, why; bad = 1 }
        function module_of(path) {
            while (sub(/\/[^\/]*$/, "", path))
                if (path in module) return module[path]
            return ""
        }
        BEGIN {
            module["node/features"] = "server"
            n = split(protos, word, " ")
            for (i = 1; i <= n; i++) {
                sub(/proto$/, "pb-c.h", word[i])
                of_feature[word[i]] = 1
            }
            of_feature["rpcs.h"] = 1
            while ((getline text < layers) > 0) {
                n = split(text, word, /[: ]+/)
                me = word[2]
                module[word[1]] = me
                known[me] = 1
                for (i = 3; i <= n; i++) {
                    uses[me, word[i]] = 1
                    if (word[i] in known) continue
                    print "Makefile: " me " may not use " word[i] \
                        ", which follows it"
                    bad = 1
                }
            }
        }
        {
            split($0, part, ":"); file = part[1]; line = part[2]
            match($0, /"[^"]*"/); inc = substr($0, RSTART + 1, RLENGTH - 2)
            me = module_of(file)
            if (me == "") { fail("folder is no module of the Makefile"); next }
            n = split(inc, to, "/")
            if (inc ~ /\.pb-c\.h$/ || inc == "proto/features/rpcs.h") {
                if (me != "proto" && !((me, "proto") in uses))
                    fail(me " may not use proto (" inc ")")
                if (to[n] in of_feature && file !~ /^(client|node\/features\/[a-z]+)\//)
                    fail(me " may not use the RPCs of a feature (" inc ")")
                next
            }
            if (file ~ /^client\// && inc == "cofre.h") next
            if (inc == "features/feature.h") {
                if (file !~ /^node\/(server|features)\//)
                    fail("only server/ and features include " inc)
                next
            }
            if (me == "server" && inc == "api/call.h") next
            if (n == 1) {
                own = file; sub(/[^\/]*$/, inc, own)
                if ((getline text < own) < 0)
                    fail("\"" inc "\" is not in this folder: a public header" \
                         " is included as \"module/module.h\"")
                close(own)
                next
            }
            other = to[1]
            if (other == "lib") {
                if (me != "client")
                    fail(me " may not include lib/, only cofre.h")
                next
            }
            if (!(other in known)) { fail(inc " is of no module"); next }
            if (other == me || other == "base") next
            if (!((me, other) in uses))
                fail(me " may not use " other " (see USES_" me ")")
            else if (other != "backup" && inc != other "/" other ".h")
                fail(inc " is private to " other ": its public header is " \
                     other "/" other ".h")
        }
        END { exit bad }'
}

# Checks the references between the objects of the build. The core uses no symbol of a feature.
# A part of api/ or server/ uses only the parts before it in PARTS_api or PARTS_server. The files
# above the parts come last.
lint_symbols() {
    parts=$(make -s --no-print-directory parts) || return 1
    {
        sed -n 's,^\(node/.*\)\.c$,\1.o,p' "$work/sources"
        sed -n 's,^node/wire/proto/features/\(.*\)\.proto$,gen/proto/\1.pb-c.o,p' "$work/files"
    } | (cd "$BUILD/rel" && xargs nm -A -g -P) >"$work/symbols" || return 1
    awk -v parts="$parts" '
        function is_feature(file) {
            return file ~ /^(gen|node\/features)\//
        }
        function rank(file, part, name) {
            name = split(file, part, "/") > 3 ? part[2] "/" part[3] : part[2]
            return name in order ? order[name] : 0
        }
        BEGIN { count = split(parts, name, " "); for (i = 1; i <= count; i++) order[name[i]] = i }
        { file = $1; sub(/\.o:$/, ".c", file) }
        NR == FNR { if ($3 != "U") home[$2] = file; next }
        $3 != "U" || is_feature(file) || !($2 in home) { next }
        is_feature(home[$2]) { print file ": uses " $2 " of the feature in " home[$2]; bad = 1 }
        rank(home[$2]) > rank(file) {
            print file ": uses " $2 " of " home[$2] ", which follows it in the Makefile"
            bad = 1
        }
        END { exit bad }' "$work/symbols" "$work/symbols"
}

# Only the executor, server/lifecycle/execute*.c, changes a member's phase or history, or moves its
# data. member/state*.c and aside/aside.c implement these functions. restore.sh is the action that
# the executor runs for a backup, and only fills an empty directory.
lint_executors() {
    calls='rename|renameat2?|node_state_enter|lifecycle_enter|lifecycle_begin_history'
    calls="$calls|node_aside_(record|record_store|move|directory|take|keep_replaced|delete_log|start|tick)"
    {
        grep -E '^node/(server|api|features/[a-z]+/feature)' "$work/sources" | grep '\.c$' |
            grep -vE '^node/server/(lifecycle/execute[a-z_]*|aside/aside|member/state(_markers)?)\.c' |
            xargs grep -HnE "\b($calls)\(|n->state(\.(phase|survivor|recovers))? [|&]?= "
        grep -E '^(deploy/(init|systemd)|helm)/' "$work/files" | grep -vx deploy/init/restore.sh |
            xargs grep -HnE '\b(mv|rm|cp|ln) [^#|;]*/member\b|"phase":'
        grep '^client/cli/commands/host/' "$work/sources" |
            xargs grep -HnE '\b(rename|lifecycle_encode)\(|SIGTERM|SIGKILL'
    } >"$work/out"
    sed 's/$/   only the executor may do this/' "$work/out"
    [ ! -s "$work/out" ]
}

# Pure modules do no I/O and read no clock, so they may not include the system headers for this.
lint_pure() {
    # These files of pure features connect them with the member. Memory accounts need a mutex.
    grep -E '^node/[a-z]+/(admission|lineage|raft|health|replica|formation|lifecycle|member|h2|lease|watch|times|timeline|load|sharing|quota|limit|findings|webhooks|hookdef|apply|flush_rule)/' "$work/sources" |
        grep -vE '^node/(features/[a-z]+/feature\.c$|api/|server/)' >"$work/pure" || return 0
    banned='unistd|fcntl|poll|time|pthread|signal|dirent|netdb|uv|lmdb|sys/.*'
    banned="$banned|arpa/.*|netinet/.*|microhttpd"
    if xargs grep -HnE "^ *# *include *<($banned)\.h>" <"$work/pure" |
        grep -vE '<sys/types\.h>|^node/base/admission/memory\.h:.*<pthread\.h>' >"$work/out"; then
        sed 's/$/   a pure core does no I\/O and reads no clock/' "$work/out"
        return 1
    fi
}

lint_format() {
    [ ! -s "$work/c" ] ||
        xargs clang-format --dry-run -Werror <"$work/c" 2>"$work/out" ||
        {
            # Only the first place of each file is printed, since clang-format -i fixes all.
            awk -F: '/: error:/ && !seen[$1]++ {
                print $1 ":" $2 ": not as .clang-format has it" }' "$work/out"
            return 1
        }
}

lint_shell() {
    while read -r file; do
        case $file in
        *.sh | *.bash | *.bats) echo "$file" ;;
        *.*) ;;
        *) ! head -n1 "$file" | grep -qE '^#!.*[/ ](ba)?sh$' || echo "$file" ;;
        esac
    done <"$work/changed" >"$work/scripts"
    [ ! -s "$work/scripts" ] || xargs -P "$(nproc)" -n 15 \
        shellcheck -x -S warning -f gcc <"$work/scripts"
}

lint_checks() {
    grep -E '\.(bats|bash)$' "$work/files" | grep -E '^tests/(e2e|hosts|k8s)/' |
        xargs python3 tests/lint_checks.py
}

lint_cppcheck() {
    grep '\.c$' "$work/sources" >"$work/units" || return 0
    # Checks that need the whole program or the libraries' headers are left to gcc, the sanitizers
    # and the tests. Suppressed are false positives of cppcheck 2.10 (va_copy, qsort of an array,
    # calls that do not return, initializers with ?:, conclusions across files) and a pattern that
    # is safe here (the address of a local variable in a message with a shorter lifetime). The
    # results of unchanged files are cached.
    mkdir -p "$BUILD/cppcheck"
    printf -- '-I%s\n' node node/*/ client client/include |
        xargs cppcheck --quiet --std=c11 --language=c -j"$(nproc)" --inline-suppr \
        --cppcheck-build-dir="$BUILD/cppcheck" \
        --enable=warning,portability --error-exitcode=1 \
        --suppress=missingInclude --suppress=unknownMacro \
        --suppress=va_list_usedBeforeStarted --suppress=uninitvar \
        --suppress=nullPointerRedundantCheck --suppress=internalAstError \
        --suppress=autoVariables --suppress=ctunullpointer \
        --suppress=ctuuninitvar \
        --template='{file}:{line}: {message} [{id}]' \
        --max-configs=1 -D__linux__ -D__x86_64__ -D__GNUC__=12 \
        --file-list="$work/units" 2>&1
}

# Checks the types of the Python package and of the scripts that build its wheel.
lint_types() {
    mypy --no-error-summary --config-file client/python/mypy.ini \
        --cache-dir "$BUILD/mypy" client/python/cofre \
        client/python/build_wheel.py deploy/release/wheel.py tests/bench/*.py tests/lib/links.py \
        tests/migration/*.py
}

# Rejects absolute paths that exist on a single machine only, since temporary folders are made by
# mktemp; and files at the top level that do not belong there, such as the output of a test.
lint_paths() {
    top='ARCHITECTURE.md|Dockerfile|LICENSE|Makefile|README.md|VERSION|compose[a-z-]*.yml'
    if grep -vE "^(\\.|(client|deploy|docs|helm|node|tests)/|($top)$)" "$work/files" \
        >"$work/out"; then
        sed 's/$/: not a file of the top level/' "$work/out"
        return 1
    fi
    if xargs -d '\n' grep -HnIE \
        '(^|[^A-Za-z0-9_./~$}*])/(work|home|root|tmp)/[A-Za-z0-9._-]' \
        <"$work/files" | grep -v 'unix:/' >"$work/out"; then
        sed 's/$/   a path of one machine/' "$work/out"
        return 1
    fi
}

# Checks that citations, such as "grpc.md 1.3", name an existing page and heading of tests/spec, or
# of docs/ if they begin with it.
lint_citations() {
    grep -E '^(node|client|tests)/' "$work/files" | grep -v '^tests/formats/' |
        xargs grep -HnoE '(docs/([a-z]+/)?)?[a-z][a-z-]*\.md\b( (section )?[0-9]+(\.[0-9]+)*)?' |
        while IFS=: read -r file line citation; do
            page=${citation%% *}
            case $page in docs/*) ;; *) page=tests/spec/$page ;; esac
            number=${citation##* }
            if [ ! -f "$page" ]; then
                echo "$file:$line: there is no $page"
            elif [ "$number" != "$citation" ] &&
                ! grep -qE "^#+ ${number}(\.| |\$)" "$page"; then
                echo "$file:$line: $page has no heading $number"
            fi
        done >"$work/out"
    cat "$work/out"
    [ ! -s "$work/out" ]
}

# Checks that the functions below a comment "foo.c" in a header are defined in foo.c. The comment
# applies up to the next one of its kind or the next divider ("---- text").
lint_signposts() {
    grep '\.c$' "$work/sources" >"$work/units"
    grep '\.h$' "$work/sources" >"$work/headers"
    # shellcheck disable=SC2046 # no path has a blank
    awk '
        function name_in(text) {
            return match(text, /[a-z][a-z0-9_]*\(/) \
                ? substr(text, RSTART, RLENGTH - 1) : ""
        }
        FNR == 1 { signpost = "" }
        FILENAME ~ /\.c$/ {
            if (/^[a-z]/ && !/^static /) home[name_in($0)] = FILENAME
            next
        }
        /^\/\* (---- )?[a-z0-9_]+\.c/ { signpost = $0; next }
        /^\/\* ---- / { signpost = "" }
        signpost && /^[a-z]/ && !/^static / && (name = name_in($0)) {
            file = home[name]
            sub(/.*\//, "", file)
            if (file && !index(signpost, file)) {
                printf "%s:%d: %s() is in %s\n", FILENAME, FNR, name, file
                bad = 1
            }
        }
        END { exit bad }' $(cat "$work/units" "$work/headers")
}

[ $# -gt 0 ] || set -- layers symbols executors pure format shell checks cppcheck types paths citations signposts

program_of() { # RULE
    case $1 in
    symbols) echo nm ;;
    format) echo clang-format ;;
    shell) echo shellcheck ;;
    cppcheck) echo cppcheck ;;
    checks) echo python3 ;;
    types) echo mypy ;;
    *) echo awk ;;
    esac
}

passed=0 failed=0
for rule; do
    program=$(program_of "$rule")
    if ! command -v "$program" >/dev/null; then
        echo "left out: the rule $rule, because $program is not installed"
    elif "lint_$rule"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "lint: $rule: FAILED"
    fi
done
if [ "$passed" = 12 ]; then
    mkdir -p "$BUILD/passed" && cp "$work/sums" "$kept"
fi
echo "lint: $passed passed, $failed failed"
[ "$failed" = 0 ]
