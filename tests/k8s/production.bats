#!/usr/bin/env bats
# Runs the commands of docs/guides/kubernetes.md through the life of a cluster with TLS, users and
# backups, while a client writes. The password changes first, so no later step can depend on it.
load helper

WRITER_FILES=/tmp # in its pod

# Runs the commands in a section of the page, in this namespace and with this image.
page() { # HEADING [SED-SCRIPT]
    sed -n "/^## $1\$/,/^## /s/^    //p" "$ROOT/docs/guides/kubernetes.md" |
        sed -E "s/\.default/.$NS/g; s/kubectl /kube /g; s/rollout status/& --timeout=600s/
            s/ --set image.registry=[^ ]*//
            s,^helm (\w+ cofre) helm/cofre,chart \1,; s,^helm,\"\$HELM\" -n $NS,; ${2:-}" >commands
    [ -s commands ]
    # shellcheck disable=SC1091
    . ./commands
}

cofrectl() {
    "${COFRECTL:-$BUILD/cofrectl}" "$@"
}

# Gives the writer the trusted CAs, and a certificate from the current one. The certificate
# "other" is like a node's, except that it lacks the allowed name.
issue_clients() {
    rm -f {writer,other}.{pem,key}
    cofrectl cert client writer --ca pki/ca.pem
    cofrectl cert node other "*.cofre-peers.$NS.svc.cluster.local" --ca pki/ca.pem
    tar -c writer.{pem,key} trust | kube exec -i writer -- tar -xC "$WRITER_FILES"
}

setup_file() {
    namespace_begin
    cd "$BATS_FILE_TMPDIR" || return
    page "Enable TLS"
    export -f new_certificates update_secret
    upgrade cofre --reset-then-reuse-values --set backup.enabled=true,backup.follow=true,backup.size=64Mi
    on cofre-0 sh -ec 'cofrectl user add writer --no-password; cofrectl role add writer
        cofrectl role grant-permission writer write /w/ --prefix; cofrectl user grant-role writer writer'
    writer_create "https://cofre.$NS.svc" --cacert="$WRITER_FILES/trust/ca.crt" \
        --cert="$WRITER_FILES/writer.pem" --key="$WRITER_FILES/writer.key"
    kube wait --for=condition=ready pod/writer --timeout=120s
    issue_clients
    touch forgiven
}

teardown_file() {
    namespace_end
}

setup() {
    cd "$BATS_FILE_TMPDIR" || return
    [ ! -e failed ] || skip "an earlier step has failed"
}

teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || touch failed
    show_pods
}

# Prints "accepted" or "rejected". A reset connection ends a port forwarding, so each has its own.
verdict() { # POD PORT CERTIFICATE
    local address forwarding status=0
    exec {forwarding}< <(exec timeout 60 kubectl -n "$NS" port-forward --address 127.0.0.1 "$1" ":$2" 2>/dev/null 3>&-)
    read -r _ _ address _ <&"$forwarding" || return
    curl -sf -o /dev/null -m 30 --noproxy '*' --cacert trust/ca.crt --cert "$3.pem" --key "$3.key" \
        --connect-to "::$address" "https://cofre.$NS.svc/version" || status=$?
    kill "$!" 2>/dev/null || true
    case $status in
    0) echo accepted ;;
    16 | 35 | 52 | 55 | 56) echo rejected ;;
    *) echo "curl has failed with $status" ;;
    esac
}

all_are() { # accepted|rejected PORT CERTIFICATE
    local pod
    for pod in "${pods[@]}"; do is "$1" "$(verdict "$pod" "$2" "$3")" || return; done
}

as_nobody() { # POD WORD...
    on "$1" env -u ETCDCTL_CERT -u ETCDCTL_KEY -u ETCDCTL_PASSWORD cofrectl "${@:2}"
}

is_backed_up() { # NUMBER
    is "$1" "$(kube exec deployment/cofre-backup -- cofrectl get "/w/$1" --from /backups --print-value-only)"
}

has_empty_backup() {
    has "$(kube logs deployment/cofre-backup)" ", 0 keys"
}

# Sets $pods. Every pod and the backup then have the writes in the file "checked".
check_cluster() { # COUNT
    local pod
    mapfile -t pods < <(seq -f cofre-%g 0 $(($1 - 1)))
    ready cofre
    wait_for 60 has_voters cofre-0 "$1"
    on cofre-0 cofrectl member ok-to-stop --wait 2m
    writes_go_on
    kube logs writer | grep -vxFf forgiven | sort >checked
    for pod in "${pods[@]}"; do
        has_writes "$pod" checked
        has "$(as_nobody "$pod" get x 2>&1)" "user name is empty"
    done
    all_are accepted 2380 pki/cofre
    all_are rejected 2380 writer
    all_are rejected 2380 other
    wait_for 60 is_backed_up "$(sort -n checked | tail -n 1)"
}

# A disaster may lose the writes since the last check.
forgive_writes() {
    kube logs writer | sort | comm -23 - checked >forgiven
}

# Kills the pods without their preStop hooks, and deletes their volumes.
destroy() { # POD...
    kube delete pvc "${@/#/data-}" --wait=false
    kube delete pod "$@" --now
}

@test "install" {
    check_cluster 3
    all_are accepted 2379 other
}

@test "change a password" {
    local old
    old=$(kube get secret cofre-root -o 'jsonpath={.data.etcd-root-password}' | base64 -d)
    as_nobody cofre-0 --user "root:$old" get x
    kube exec -i cofre-0 -- cofrectl user passwd root --interactive=false <<<changed
    has "$(as_nobody cofre-0 --user "root:$old" get x 2>&1)" "invalid user ID or password"
    "$HELM" -n "$NS" test cofre --timeout=120s
    check_cluster 3
}

@test "add two pods" {
    page "Scale the cluster"
    check_cluster 5
}

@test "remove a pod, and another" {
    kube scale statefulset cofre --replicas=4
    wait_for 180 is_gone cofre-4
    check_cluster 4
    page "Scale the cluster" s/=5/=3/
    wait_for 180 is_gone cofre-3
    check_cluster 3
}

@test "lose a disk" {
    destroy cofre-0
    check_cluster 3
}

@test "revoke a client" {
    page "Enable authentication"
    is accepted "$(verdict cofre-0 2379 app)"
    page "Revoke a client"
    check_cluster 3
    all_are rejected 2379 app
}

@test "rotate the CA" {
    cp -R pki old
    page "Rotate the CA" 's/roll_out$/&; issue_clients; check_cluster 3/'
    all_are rejected 2379 old/cofre
    all_are rejected 2380 old/cofre
}

@test "upgrade" {
    local uid
    uid=$(uid_of cofre-0)
    page "Upgrade, or change a value" 's/$/ --set autoCompactionRetention=24h/; q'
    check_cluster 3
    is_another cofre-0 "$uid"
}

@test "lose quorum" {
    destroy cofre-1 cofre-2
    wait_for 60 has_lines 1 '^etcd_server_has_leader 0' on cofre-0 wget -qO- http://127.0.0.1:2381/metrics
    forgive_writes
    page "Recover from failures"
    check_cluster 3
}

@test "lose everything, and restore" {
    destroy cofre-{0,1,2}
    # Kubernetes starts an empty cluster, whose backups must not hide those of the lost one.
    wait_for 120 has_empty_backup
    forgive_writes
    page "Restore after losing everything"
    check_cluster 3
    as_nobody cofre-0 --user root:changed get x
}
