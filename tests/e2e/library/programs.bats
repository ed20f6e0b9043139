#!/usr/bin/env bats
# The client library in programs that have an event loop, as a shared library,
# and in Python.
load ../helper

setup_file() {
    cluster_init 1
    cluster_start
    install_there
    export SHARED=$DIR
}

# Some tests have a cluster of their own.
teardown() {
    [ "$DIR" = "$SHARED" ] || cluster_stop
}

teardown_file() {
    cluster_stop
}

# The package as it is installed, with Debian's Python.
python() { # ARG...
    PYTHONPATH=$DIR/usr/lib/python3/dist-packages PYTHONDONTWRITEBYTECODE=1 \
        ENDPOINT=$(node_url 1) timeout 120 /usr/bin/python3 "$@"
}

@test "all asynchronous calls" {
    compile_there loop "$ROOT/tests/library/loop.c"
    run timeout 60 "$DIR/loop" "$(node_url 1)"
    echo "$output"
    [ "$status" = 0 ]
}

@test "10,000 watches, a busy program, a slow one, signals, fork" {
    compile_there strain "$ROOT/tests/library/strain.c"
    run timeout 180 "$DIR/strain" "$(node_url 1)"
    echo "$output"
    [ "$status" = 0 ]
}

@test "views, leases, locks, counters and queues" {
    compile_there recipes "$ROOT/tests/library/recipes.c"
    run timeout 60 "$DIR/recipes" "$(node_url 1)"
    echo "$output"
    [ "$status" = 0 ]
}

@test "the shared library exports the functions of the header and has few dependencies" {
    local library=$DIR/usr/lib/libcofre.so.0
    is "$(sed 's,/\*.*\*/,,; /^typedef/d' "$DIR"/usr/include/cofre*.h |
        grep -oE '\bcofre_[a-z_]+\(' | tr -d '(' | LC_ALL=C sort -u)" \
        "$(nm -D --defined-only "$library" |
            sed -n 's/.* T \(.*\)@@COFRE_[0-9]*$/\1/p' | LC_ALL=C sort)"
    is "" "$(readelf -d "$library" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' |
        grep -vE '^(libc|libssl|libcrypto|ld-linux.*)\.so')"
    [ "$(stat -c %s "$library")" -lt $((2 << 20)) ]
}

@test "a program with the static library" {
    local flags
    read -ra flags <<<"$(PKG_CONFIG_PATH=$DIR/usr/lib/pkgconfig \
        pkg-config --static --cflags --libs cofre)"
    gcc -static -o "$DIR/static" "$ROOT/tests/library/small.c" "${flags[@]}" \
        2>"$DIR/warnings"
    is hello "$("$DIR/static" "$(node_url 1)")"
}

@test "the Python package knows the structures of the header" {
    python "$ROOT/tests/library/layout.py" >"$DIR/layout.c"
    [ "$(grep -c sizeof "$DIR/layout.c")" -gt 10 ]
    gcc -fsyntax-only -I"$DIR/usr/include" "$DIR/layout.c"
}

@test "the Python package: calls, watches, threads, signals, fork, asyncio" {
    run python "$ROOT/tests/library/test_python.py"
    echo "$output"
    [ "$status" = 0 ]
}

@test "the Python package: locks, sessions, views, counters, queues" {
    run python "$ROOT/tests/library/test_recipes.py"
    echo "$output"
    [ "$status" = 0 ]
}

# All packages of the library, in $DIR/packages.
make_packages() {
    [ ! -d "$DIR/packages" ] || return 0
    mkdir "$DIR/packages"
    make_here libraries
    BUILD=$BUILD "$ROOT/deploy/release/package_library.sh" "$DIR/packages"
}

@test "the packages of the library" {
    local package root=$DIR/packages
    make_packages
    for package in "$root"/*.deb; do dpkg-deb -x "$package" "$root"; done
    sed -i "s,^prefix=/usr,prefix=$root/usr," "$root/usr/lib/pkgconfig/cofre.pc"
    # shellcheck disable=SC2046 # words
    gcc -o "$root/small" "$ROOT/tests/library/small.c" \
        $(PKG_CONFIG_PATH=$root/usr/lib/pkgconfig pkg-config --cflags --libs cofre)
    is hello "$(LD_LIBRARY_PATH=$root/usr/lib "$root/small" "$(node_url 1)")"
    is 0 "$(PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$root/usr/lib/python3/dist-packages \
        /usr/bin/python3 -c 'import cofre; print(cofre.Error("").args.index(""))')"
}

@test "manual pages of all functions, without a warning" {
    local man=$DIR/usr/share/man/man3 name
    for name in $(sed -n 's/^ *\(cofre_[a-z_]*\);$/\1/p' "$ROOT/client/cofre.map"); do
        zgrep -q "^${name//_/\\?_}\b" "$man/$name.3.gz" || {
            echo "$name has no page"
            return 1
        }
    done
    has "$(zcat "$man/cofre.3.gz")" ".BR cofre_open (3)"
    command -v mandoc >/dev/null || skip "mandoc is not installed"
    for name in "$man"/cofre*.3.gz; do
        [ -L "$name" ] || is "" "$(zcat "$name" | mandoc -Tlint)"
    done
}

@test "a thread for each handle, under ThreadSanitizer" {
    make_here "${BUILD#"$ROOT/"}/threads.tsan"
    run timeout 60 "$BUILD/threads.tsan" "$(node_url 1)"
    echo "$output"
    [ "$status" = 0 ]
}

# Each example of the guide and of client/examples becomes a file, with the address of the
# test's node in it. The guide's first program stores the greeting that the others read.
examples() { # LANGUAGE SUFFIX
    local file
    awk -v begin="\`\`\`$1" -v suffix="$2" -v to="$DIR/example" '
        $0 == begin { file = to (++n) suffix; next }
        /^```/ { file = "" }
        file { print >file }' "$ROOT/docs/guides/library.md"
    for file in "$ROOT"/client/examples/*"$2"; do
        [ ! -f "$file" ] || cp "$file" "$DIR/examples-${file##*/}"
    done
    use_test_node "$DIR"/example*"$2"
}

use_test_node() { # FILE...
    sed -i "s/localhost:2379/127.0.0.1:$(<"$DIR/1.client")/
        s/\"localhost\", 2379/\"127.0.0.1\", $(<"$DIR/1.client")/" "$@"
}

@test "the examples in C work as documented" {
    local file name flags package left_out=
    examples c .c
    for file in $(grep -L 10.0.0.1 "$DIR"/example*.c); do
        name=$(basename "$file" .c)
        package=$(sed -n 's,#include <\(uv\|glib\|event2\).*,\1,p' "$file" |
            sed 's/^uv/libuv/; s/^glib/glib-2.0/; s/^event2/libevent/')
        if [ -n "$package" ] && ! pkg-config --exists "$package"; then
            left_out+=" $package"
            continue
        fi
        # shellcheck disable=SC2046 # words
        compile_there "$name" "$file" \
            $([ -z "$package" ] || pkg-config --cflags --libs "$package")
        is hello "$(timeout 20 "$DIR/$name")"
    done
    [ -z "$left_out" ] || skip "no development packages:$left_out"
}

@test "the examples in Python work as documented" {
    local file
    examples python .py
    for file in $(grep -L 10.0.0.1 "$DIR"/example*.py); do
        is hello "$(python "$file")"
    done
}

# Starts three members with TLS and a user that may use the keys below app/.
start_secure_cluster() {
    local i url list=
    cluster_init 3
    "$COFRECTL" cert ca --dir "$DIR"
    for i in 1 2 3; do
        "$COFRECTL" cert node "m$i" --ca "$DIR/ca.pem" --dir "$DIR"
        url=https://127.0.0.1:$(<"$DIR/$i.client")
        list+=,$url
        node_start "$i" --cert-file "$DIR/m$i.pem" --key-file "$DIR/m$i.key" \
            --listen-client-urls "$url" --advertise-client-urls "$url"
    done
    CTL=("$COFRECTL" --endpoints "${list#,}" --cacert "$DIR/ca.pem")
    wait_for 15 "${CTL[@]}" user add root:secret
    "${CTL[@]}" user grant-role root root
    "${CTL[@]}" role add app
    "${CTL[@]}" role grant-permission app readwrite app/ --prefix
    "${CTL[@]}" user add app:secret
    "${CTL[@]}" user grant-role app app
    "${CTL[@]}" auth enable
}

@test "the first examples: three endpoints, TLS and a user" {
    local file change i ca
    examples python .py
    examples c .c
    start_secure_cluster
    ca=$DIR/ca.pem
    change="s,/etc/cofre/ca.pem,$ca,"
    for i in 1 2 3; do
        change+=";s,10.0.0.$i:2379,127.0.0.1:$(<"$DIR/$i.client"),"
    done
    for file in $(grep -l 10.0.0.1 "$SHARED"/example*); do
        sed -i "$change" "$file"
    done
    file=$(grep -l "$ca" "$SHARED"/example*.py)
    is hello "$(DIR=$SHARED python "$file")"
    file=$(grep -l "$ca" "$SHARED"/example*.c)
    (DIR=$SHARED && compile_there secure "$file")
    is hello "$("$SHARED/secure")"
    # A user may watch a key that it may read.
    is hello "$(DIR=$SHARED python - "${CTL[2]}" "$ca" <<'PROGRAM'
import sys, cofre
with cofre.client(
    endpoints=sys.argv[1], ca_cert=sys.argv[2], user="app", password="secret"
) as client, client.watch("app/a") as events:
    client.put("app/a", "hello")
    print(next(events).value.decode())
PROGRAM
    )"
}

@test "the examples in Python have correct types, and a misspelt option has not" {
    local file
    command -v mypy >/dev/null || skip "mypy is not installed"
    check_types() {
        MYPYPATH=$DIR/usr/lib/python3/dist-packages mypy --strict \
            --cache-dir "$DIR/mypy" "$@"
    }
    examples python .py
    cat >"$DIR/example-watch.py" <<'PROGRAM'
import cofre

client = cofre.client()
for event in client.watch("a"):
    print(event.value)
events, cancel = client.watch("a")
cancel()
for event in events:
    print(event.value)
PROGRAM
    for file in "$DIR"/example*.py; do check_types "$file"; done
    rm "$DIR/example-watch.py"
    echo 'import cofre; cofre.client("a", timout=5)' >"$DIR/wrong.py"
    run check_types "$DIR/wrong.py"
    has "$output" 'Unexpected keyword argument "timout"'
}

# Both include the library that COFRE_LIBRARY names, and report what is missing without it.
@test "pip installs the Python package from a checkout, and from its repository" {
    local source program='import cofre; print(cofre.Error("").args.index(""))'
    /usr/bin/python3 -c "import ensurepip" || skip "python3-venv is not installed"
    for source in "$ROOT/client/python" "git+file://$ROOT#subdirectory=client/python"; do
        [[ $source != git* ]] || git -C "$ROOT" rev-parse 2>/dev/null ||
            skip "the checkout is no repository"
        rm -rf "$DIR/pip"
        /usr/bin/python3 -m venv "$DIR/pip"
        COFRE_LIBRARY=$DIR/usr/lib/libcofre.so.0 "$DIR/pip/bin/pip" install --no-index "$source"
        is 0 "$(cd / && "$DIR/pip/bin/python" -c "$program")"
        rm "$DIR"/pip/lib/python3*/site-packages/cofre/libcofre.so.0
        run env -C / COFRE_LIBRARY=/nothing "$DIR/pip/bin/python" -c "$program"
        has "$output" "\`make install\` installs it"
    done
}

@test "the addon for Node works as documented" {
    local include
    command -v node >/dev/null || skip "no Node"
    include=$(realpath "$(command -v node)")
    include=${include%/bin/*}/include/node
    [ -f "$include/node_api.h" ] || skip "no headers of Node"
    cp "$ROOT"/client/examples/node/* "$DIR"
    use_test_node "$DIR/hello.js"
    compile_there cofre.node "$DIR/addon.c" -shared -fPIC -I"$include"
    is hello "$(timeout 20 node "$DIR/hello.js")"
}

# Where no libcofre is installed, and no compiler; with TLS, since OpenSSL is inside.
@test "the wheel for Python includes all dependencies" {
    local python=$DIR/venv/bin/python file
    /usr/bin/python3 -c "import ensurepip" || skip "python3-venv is not installed"
    make_packages
    /usr/bin/python3 -m venv "$DIR/venv"
    "$DIR/venv/bin/pip" install --no-index "$DIR"/packages/cofre-*-py3-none-manylinux_*.whl
    "$DIR/venv/bin/pip" check
    file=$("$python" -c 'from cofre._library import lib; print(lib._name)')
    has "$file" "$DIR/venv/"
    is "" "$(readelf -d "$file" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' |
        grep -vE '^(libc|ld-linux.*)\.so')"
    cluster_init 1
    "$COFRECTL" cert ca --dir "$DIR"
    "$COFRECTL" cert node m1 --ca "$DIR/ca.pem" --dir "$DIR"
    local url
    url=https://127.0.0.1:$(<"$DIR/1.client")
    node_start 1 --cert-file "$DIR/m1.pem" --key-file "$DIR/m1.key" \
        --listen-client-urls "$url" --advertise-client-urls "$url"
    wait_for 15 grep -q "ready to serve client requests" "$DIR/1.log"
    is 1 "$("$python" - "$url" "$DIR/ca.pem" <<'PROGRAM'
import sys, cofre
with cofre.client(endpoints=sys.argv[1], ca_cert=sys.argv[2]) as client:
    client.put("a", "1")
    print(client.get("a")[0].decode())
PROGRAM
    )"
    cluster_stop
}
