#!/usr/bin/env bats
# The chart with certificates, users and a network policy: the cluster must
# recover, scale and make backups.
load helper

setup_file() {
    namespace_begin
    local folder=$BATS_FILE_TMPDIR side settings=
    COFRECTL=${COFRECTL:-$BUILD/cofrectl}
    "$COFRECTL" cert ca --dir "$folder"
    "$COFRECTL" cert node cofre "*.cofre-peers.$NS.svc.cluster.local" \
        "cofre.$NS.svc.cluster.local" --dir "$folder" --ca "$folder/ca.pem"
    kube create secret generic tls --from-file="cert.pem=$folder/cofre.pem" \
        --from-file="key.pem=$folder/cofre.key" \
        --from-file="ca.crt=$folder/ca.pem"
    kube create secret generic root --from-literal=etcd-root-password=r00t
    for side in client peer; do
        settings+=auth.$side.secureTransport=true,auth.$side.existingSecret=tls,
        settings+=auth.$side.enableAuthentication=true,
    done
    install cofre --set "$settings" --set \
        auth.rbac.create=true,auth.rbac.existingSecret=root \
        --set networkPolicy.enabled=true,networkPolicy.allowExternal=false \
        --set backup.enabled=true,backup.size=64Mi
}

teardown_file() {
    namespace_end
}

teardown() {
    show_pods
}

@test "a client without a certificate or a login is refused" {
    is 3 "$(on cofre-0 etcdctl member list | grep -c "https://.*https://")"
    run on cofre-0 env -u ETCDCTL_CERT -u ETCDCTL_KEY etcdctl \
        --command-timeout=2s get /x
    [ "$status" != 0 ]
    run on cofre-0 env -u ETCDCTL_USER -u ETCDCTL_PASSWORD etcdctl get /x
    [ "$status" != 0 ]
    # Without a login the user is that of the certificate, who has no
    # permissions.
    has "$output" "permission denied"
    "$HELM" -n "$NS" test cofre --timeout=120s
}

@test "a lost volume comes back, and the cluster is scaled" {
    on cofre-0 etcdctl put /x 1
    lose_volume cofre-0
    ready cofre
    wait_for 120 has_voters cofre-1 3
    kube scale statefulset cofre --replicas=1
    wait_for 180 is_gone cofre-1
    wait_for 60 is_gone cofre-2
    wait_for 30 has_voters cofre-0 1
    is 1 "$(on cofre-0 etcdctl get /x --print-value-only)"
}

@test "a backup is made" {
    kube create job --from=cronjob/cofre-backup now
    kube wait --for=condition=complete job/now --timeout=120s
}

@test "an existing release switches to the member certificate, and needs the password no more" {
    upgrade cofre --reuse-values --set replicas=3
    wait_for 120 has_voters cofre-0 3
    upgrade cofre --reuse-values \
        --set "auth.rbac.memberCertAuth=true,auth.peer.allowedHostname=cofre.$NS.svc.cluster.local"
    kube exec -i cofre-0 -- cofrectl user passwd root --interactive=false <<<changed
    "$HELM" -n "$NS" test cofre --timeout=120s
    kube create job --from=cronjob/cofre-backup later
    kube wait --for=condition=complete job/later --timeout=120s
}

@test "an upgrade that enables authentication creates the users in the file" {
    kube create secret generic users \
        --from-literal='users.yaml=users: {root: {password-env: ETCDCTL_PASSWORD}, app: {no-password: true}}'
    install cofre-open
    upgrade cofre-open --set auth.rbac.create=true,auth.rbac.existingSecret=root,auth.rbac.usersSecret=users
    has "$(on cofre-open-0 cofrectl auth status)" "Status: true"
    on cofre-open-0 cofrectl user get app
}

@test "an upgrade enables authentication again, and keeps later changes to the users" {
    on cofre-open-0 cofrectl user delete app
    on cofre-open-0 cofrectl auth disable
    upgrade cofre-open --reuse-values
    has "$(on cofre-open-0 cofrectl auth status)" "Status: true"
    is root "$(on cofre-open-0 cofrectl user list)"
}
