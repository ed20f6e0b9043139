# shellcheck shell=sh disable=SC2154 # deps.sh sets what is not set here
# For `make SYSTEM_LIBS=1`: lists everything that is missing, or writes $BUILD/deps/system.mk with
# the flags for the libraries that pkg-config finds. Sourced by deps.sh. It does not need apt, root
# or network access.

PKG_CONFIG=${PKG_CONFIG:-pkg-config}
# Older versions of libmicrohttpd accept ambiguous requests.
CLIENT_LIBRARIES="libnghttp2 libprotobuf-c libuv zlib"
OTHER_LIBRARIES="openssl>=3.0 lmdb libmicrohttpd>=1.0.0 jansson yaml-0.1 expat libxcrypt libcurl libzstd"

missing=
for program in "${CC%% *}" "$PKG_CONFIG" protoc-c; do
    command -v "$program" >/dev/null || missing="$missing $program"
done
[ -z "$missing" ] || die "these programs are missing:$missing"
printf '#include <features.h>\n#ifndef __GLIBC__\n#error\n#endif\n' | $CC -E - >/dev/null 2>&1 ||
    die "cofre requires the glibc resolver, which $CC does not provide. The static binaries" \
        "and the image run on systems with another C library, such as Alpine"

# Debian 12 and Ubuntu 24.04 have only the sources of llhttp, in the package node-llhttp.
if "$PKG_CONFIG" --exists libllhttp || [ ! -f /usr/share/llhttp/llhttp.c ]; then
    OTHER_LIBRARIES="$OTHER_LIBRARIES libllhttp"
fi
for library in $CLIENT_LIBRARIES $OTHER_LIBRARIES; do
    "$PKG_CONFIG" --exists "$(echo "$library" | sed 's/>=/ & /')" || missing="$missing $library"
done
[ -z "$missing" ] || die "$PKG_CONFIG cannot find these libraries:$missing." \
    "See docs/guides/building.md for the package names"

all=$(echo "$CLIENT_LIBRARIES $OTHER_LIBRARIES" | sed 's/>=[0-9.]*//g')
mkdir -p "$BUILD/deps/lib" "$BUILD/deps/include"
case $all in
*libllhttp*) ;;
*)
    # shellcheck source=deploy/deps/libraries.sh
    . "$here/deploy/deps/libraries.sh"
    LIB_CFLAGS=${CFLAGS:--O2} build_llhttp "$BUILD/deps"
    ;;
esac
# shellcheck disable=SC2086 # words
cat >"$BUILD/deps/system.mk" <<MAKE
SYSTEM_CPPFLAGS := $("$PKG_CONFIG" --cflags $all | sed 's/\(^\| \)-I/\1-isystem /g')
SYSTEM_LDLIBS := -Wl,--as-needed $("$PKG_CONFIG" --libs $all) -lpthread -lm -lresolv
SYSTEM_CLIENT_LDLIBS := $("$PKG_CONFIG" --libs $CLIENT_LIBRARIES)
MAKE
