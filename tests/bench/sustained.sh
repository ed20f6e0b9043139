# Three members with TLS under the writes, lists and compactions of a very large Kubernetes cluster
# (client/sustained.go), for SPAN seconds at each rate. RATES are the rates of cofre, of the
# baseline and of OTHERS (see production.sh), and ETCD_RATES those of etcd. Each run leaves its
# measurements and their chart in $BUILD/bench/sustained/.
# shellcheck shell=bash disable=SC2154 # set by those who source it

sustained_measure() { # NAME [FLAG...]
    local result urls series=$BUILD/bench/sustained/$1-$rate
    rm -f "$series.json" "$series.svg"
    urls=$(printf ",${scheme:-http}://127.0.0.1:%s" "${ports[@]}")
    result=$("$BUILD/bench/client" -rate "$rate" -seconds "${SPAN:-600}" -series "$series.json" "${@:2}" \
        -pid "$(IFS=, && echo "${pids_of[*]}")" "${urls#,}" sustained)
    echo "$1 at $rate/s: $result"
    [[ $result == behind=* ]] || python3 -B "$here/sustained.py" "$series.json" "$series.svg"
}

sustained() { # [ETCD]
    local rate server
    mkdir -p "$BUILD/bench/sustained"
    tls_certificates
    unpack_objects
    for rate in ${RATES-2500 5000 10000}; do
        for server in "cofre=${COFRE:-$BUILD/cofre}" ${OTHERS:-}; do
            production_server sustained_measure "${server%%=*}" "${server#*=}"
        done
        [[ ${BASELINE:-} == none ]] || production_baseline sustained_measure
    done
    for rate in ${1:+${ETCD_RATES-500 1000}}; do
        production_server sustained_measure etcd "$1"
    done
}
