#!/bin/sh
# Finds the programs of other projects that the tests use, for example to compare cofre
# with etcd. Missing ones are built from their Go modules, in pinned versions, into a
# cache outside the tree. Prometheus is taken from Debian's package.
#   tests/lib/peers.sh NAME...     prints a line for each program: its path, or an empty
#                                  line if it is not available (the reason is on stderr)
# Names: etcd etcd34 etcd-3.X.Y etcdctl etcdutl helm kubeconform kube-apiserver compose prometheus
# promtool docker-registry versitygw (an S3 server). COFRE_PEERS names the cache. Go verifies the
# modules with its checksum database. With PEERS=0 nothing is built, and only cached programs are
# found.
set -u

cache=${COFRE_PEERS:-${XDG_CACHE_HOME:-$HOME/.cache}/cofre-peers}
ETCD=go.etcd.io/etcd
ETCD_VERSION=v3.7.4
PROMETHEUS_VERSION=2.42

# The version is recorded in the name of a second file, .NAME-VERSION.
is_built() { # name version
    [ -x "$cache/$1" ] && [ -f "$cache/.$1-$2" ]
}

# The module of Kubernetes refers to its libraries by folders, which only its own checkout has.
# Their releases have the same version with the major number 0.
replace_staging() { # version
    file=$(go mod download -json "k8s.io/kubernetes@$1" | sed -n 's/.*"GoMod": "\(.*\)".*/\1/p')
    sed -n 's#^\s*\(k8s.io/[a-z0-9-]*\) => ./staging.*#\1#p' "$file" | while read -r module; do
        go mod edit -replace "$module=$module@v0${1#v1}" || exit
    done
}

build() { # name module version package
    command -v go >/dev/null || {
        echo "peers: $1 $3 is not here, and no go to build it" >&2
        return 1
    }
    work=$(mktemp -d) || return 1
    echo "peers: building $1 $3" >&2
    # Compiling without inlining takes a quarter less time, but etcd and Kubernetes
    # stay optimized for the benchmarks.
    case $2 in
    "$ETCD"/* | k8s.io/*) flags=-dwarf=false ;;
    *) flags='-dwarf=false -l' ;;
    esac
    (
        cd "$work" &&
            go mod init "peer/$1" &&
            { [ "$2" != k8s.io/kubernetes ] || replace_staging "$3"; } &&
            go get "$2@$3" &&
            GOGC=400 GOFLAGS='-mod=mod -buildvcs=false' CGO_ENABLED=0 \
                go build -trimpath -gcflags="all=$flags" \
                    -ldflags '-s -w' -o "$work/out" "$4" &&
            rm -f "$cache/.$1-"* &&
            mv "$work/out" "$cache/$1" &&
            touch "$cache/.$1-$3"
    ) >"$work/log" 2>&1 || {
        tail -5 "$work/log" >&2
        echo "peers: $1 $3 could not be built" >&2
    }
    chmod -R u+w "$work"
    rm -rf "$work"
}

# Extracts the program from Debian's package, because compiling Prometheus takes minutes and
# an old etcd needs an old Go. The package is not installed, since that would start a server.
# A number at the end of the name distinguishes versions of a program.
unpack() { # name module version package
    work=$(mktemp -d) || return 1
    echo "peers: unpacking Debian's $4" >&2
    program=$(echo "$1" | tr -d 0-9)
    (
        chmod 755 "$work" && cd "$work" && apt-get download "$4" &&
            dpkg -x "$4"_*.deb . && "usr/bin/$program" --version 2>&1 |
            grep -F " $3." && mv "usr/bin/$program" "$cache/$1" && touch "$cache/.$1-$3"
    ) >"$work/log" 2>&1 || {
        tail -5 "$work/log" >&2
        echo "peers: Debian has no $1 $3 here" >&2
    }
    rm -rf "$work"
}

# Prints the program's path. A lock ensures that parallel suites build each program once.
find_or_build() { # name module version package
    is_built "$1" "$3" || [ "${PEERS:-1}" = 0 ] || {
        mkdir -p "$cache" &&
            (
                flock 9
                is_built "$1" "$3" ||
                    if [ "$2" = debian ]; then unpack "$@"; else build "$@"; fi
            ) 9>"$cache/.lock-$1"
    }
    if is_built "$1" "$3"; then
        echo "$cache/$1"
    else
        echo
    fi
}

for name; do
    case $name in
    etcd | "etcd-${ETCD_VERSION#v}")
        find_or_build etcd $ETCD/server/v3 $ETCD_VERSION $ETCD/server/v3
        ;;
    etcd34)
        find_or_build etcd34 debian 3.4 etcd-server
        ;;
    etcd-3.*)
        find_or_build "$name" $ETCD/server/v3 "v${name#etcd-}" $ETCD/server/v3
        ;;
    etcdctl | etcdutl)
        find_or_build "$name" "$ETCD/$name/v3" $ETCD_VERSION "$ETCD/$name/v3"
        ;;
    helm)
        find_or_build helm helm.sh/helm/v3 v3.22.0 helm.sh/helm/v3/cmd/helm
        ;;
    kubeconform)
        find_or_build kubeconform github.com/yannh/kubeconform v0.8.0 \
            github.com/yannh/kubeconform/cmd/kubeconform
        ;;
    compose)
        find_or_build docker-compose github.com/docker/compose/v2 v2.40.3 \
            github.com/docker/compose/v2/cmd
        ;;
    prometheus | promtool)
        find_or_build "$name" debian "$PROMETHEUS_VERSION" prometheus
        ;;
    docker-registry)
        find_or_build docker-registry debian 2.8 docker-registry
        ;;
    kube-apiserver)
        find_or_build kube-apiserver k8s.io/kubernetes v1.34.4 k8s.io/kubernetes/cmd/kube-apiserver
        ;;
    versitygw)
        find_or_build versitygw github.com/versity/versitygw v1.8.0 \
            github.com/versity/versitygw/cmd/versitygw
        ;;
    *)
        echo "peers: unknown peer $name" >&2
        echo
        ;;
    esac
done
