#!/usr/bin/env bats
# Runs the pods that the chart renders as containers on a network of this machine,
# with their flags, variables, certificates and probes, and a mock of the API server
# that returns the number of replicas. `make test-k8s` uses a real Kubernetes.
load ../helper
load ../docker
load ../chart
load ../api_server

setup_file() {
    find_helm
    build_image
    [ -z "${TAG:-}" ] || docker network create "$TAG" >/dev/null
}

teardown_file() {
    [ -n "${TAG:-}" ] || return 0
    docker network rm "$TAG" >/dev/null || true
    docker rmi -f "$COFRE_IMAGE" >/dev/null 2>&1 || true
}

setup() {
    need_docker
    need_helm
    cd "$BATS_TEST_TMPDIR" || exit
}

teardown() {
    local i
    [ ! -e api.pid ] || kill "$(cat api.pid)"
    [ ! -e objects.pid ] || kill "$(cat objects.pid)"
    for i in 0 1 2 3 4 main backup; do
        [ -n "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] ||
            docker logs --tail 15 "$TAG-$i" 2>&1 | cut -c1-300
        docker rm -fv "$TAG-$i" >/dev/null 2>&1 || true
    done
    docker volume rm -f "$TAG-data" "$TAG-backups" >/dev/null
}

# The domain of the pods.
DOMAIN=t-cofre-peers.ns.svc.cluster.local

# Writes the container's flags to the file args, and its variables with plain values
# to the file variables.
render_pod() { # SETTING,... [FLAG...]
    render --set "$@" -s templates/statefulset.yaml \
        -s templates/configmap.yaml >set.yaml
    sed -n '/ args:$/,/ env:$/s/^ *- --/--/p' set.yaml >args
    sed -n '/ env:$/,/ ports:$/p' set.yaml |
        awk '/- name:/ { name = $3 }
             / value:/ { gsub(/"/, "", $2); print name "=" $2 }' >variables
    sed -n 's/^  initial-cluster: /ETCD_INITIAL_CLUSTER=/p' set.yaml >>variables
}

start_pods() { # NUMBER...
    local i args volume
    mkdir -p secret credentials snapshot
    for i; do
        mapfile -t args < <(sed "s/\$(POD_NAME)/t-cofre-$i/g" args)
        sed "s/\$(POD_NAME)/t-cofre-$i/g" variables >"env.$i"
        volume=()
        [ "$i" != 0 ] || [ -z "${HAS_CLAIM:-}" ] || volume=(-v "$TAG-data:/var/lib/cofre")
        docker run -d --name "$TAG-$i" --network "$TAG" --read-only "${volume[@]}" \
            --restart always \
            --network-alias "t-cofre-$i.$DOMAIN" --user 10001:10001 \
            --env-file "env.$i" -e "POD_NAME=t-cofre-$i" \
            -v "$PWD/secret:/certificates/client:ro" \
            -v "$PWD/secret:/certificates/peer:ro" \
            -v "$PWD/snapshot:/snapshot:ro" \
            -v "$PWD/credentials:/var/run/secrets/kubernetes.io/serviceaccount:ro" \
            "$COFRE_IMAGE" cofre-pod t-cofre "${args[@]}" >/dev/null
    done
}

run_pods() { # NUMBER...
    start_pods "$@"
    grep -q ^COFRE_STANDBY_OF= variables || wait_for 60 in_pod 0 etcdctl put /x 1
}

# A mock of the API server, which returns the number of replicas.
pods_ask() {
    local address
    address=$(docker network inspect "$TAG" \
        -f '{{(index .IPAM.Config 0).Gateway}}')
    api_start "$address"
    chmod 755 . credentials
    chmod 644 credentials/*
    printf 'KUBERNETES_SERVICE_%s\n' "HOST=$address" "PORT=$API_PORT" \
        >>variables
}

replicas_are() { # COUNT
    api_says t-cofre "{\"kind\":\"Scale\",\"spec\":{\"replicas\":$1}}"
}

# Runs these pods' preStop hooks at the same time, as Kubernetes does.
stop_pods() { # NUMBER...
    local i words jobs=()
    read -ra words < <(sed -n 's/.*command: \[\(.*cofre-stop.*\)\]/\1/p' \
        set.yaml | tr -d ',"')
    for i; do
        in_pod "$i" "${words[@]}" 3>&- &
        jobs+=($!)
    done
    wait "${jobs[@]}"
}

has_voters() { # COUNT
    is "$1" "$(in_pod 0 etcdctl member list | grep -c "started.*, false")"
}

has_logged() { # NUMBER PATTERN
    docker logs "$TAG-$1" 2>&1 | grep "$2"
}

in_pod() { # NUMBER WORD...
    docker exec "$TAG-$1" "${@:2}"
}

# From outside the container and without a certificate, as the kubelet does.
probed() { # NUMBER
    local port path
    port=$(sed -n '/containerPort/s/.*name: metrics, containerPort: \([0-9]*\).*/\1/p' \
        set.yaml)
    sed -n 's/.*httpGet: { path: \([a-z/]*\), port: metrics }/\1/p' set.yaml |
        while read -r path; do
            in_pod "$1" wget -q -O- "http://t-cofre-$1.$DOMAIN:$port$path" ||
                return 1
        done | grep -c ok
}

# bats test_tags=access
@test "a secret, with certificates for clients and nodes" {
    local side settings=
    mkdir secret
    "$COFRECTL" cert ca
    "$COFRECTL" cert node "t-cofre-0.$DOMAIN" "t-cofre-1.$DOMAIN" \
        "t-cofre-2.$DOMAIN"
    cp ca.pem secret/ca.crt
    cp "t-cofre-0.$DOMAIN.pem" secret/cert.pem
    cp "t-cofre-0.$DOMAIN.key" secret/key.pem
    chmod 755 . secret
    chmod 644 secret/*
    for side in client peer; do
        settings+=,auth.$side.secureTransport=true
        settings+=,auth.$side.existingSecret=s
        settings+=,auth.$side.enableAuthentication=true
    done
    render_pod "${settings#,}"
    run_pods 0 1 2
    wait_for 30 has_lines 3 "started.*https://t-cofre.*https://t-cofre" \
        in_pod 1 etcdctl member list
    wait_for 30 in_pod 2 etcdctl endpoint health --cluster
    is 3 "$(probed 1)"
    # Clients without a certificate are refused.
    run in_pod 0 env -u ETCDCTL_CERT -u ETCDCTL_KEY etcdctl \
        --command-timeout=1s get /x
    [ "$status" != 0 ]
}

# bats test_tags=access
@test "with a secret that has no CA, root logs in only to a server with its certificate" {
    local name=t-cofre-0.$DOMAIN directory
    for directory in secret secret/other; do
        "$COFRECTL" cert ca --dir "$directory/ca"
        "$COFRECTL" cert node "$name" --dir "$directory" --ca "$directory/ca/ca.pem"
        rm -r "$directory/ca"
    done
    chmod -R a+rX .
    render_pod auth.rbac.create=true,auth.rbac.rootPassword=r00t,replicas=1 \
        --set auth.client.secureTransport=true,auth.client.existingSecret=s \
        --set "auth.client.certFilename=$name.pem,auth.client.certKeyFilename=$name.key"
    echo ETCDCTL_PASSWORD=r00t >>variables
    run_pods 0
    wait_for 30 users_are_on
    run ! docker run --rm --network "$TAG" --env-file env.0 \
        -v "$PWD/secret/other:/certificates/client:ro" "$COFRE_IMAGE" cofrectl --command-timeout=1s get /x
    has "$output" certificate
}

# bats test_tags=access
@test "certificates that the nodes make" {
    render_pod auth.client.secureTransport=true,auth.client.useAutoTLS=true,auth.peer.secureTransport=true,auth.peer.useAutoTLS=true
    run_pods 0 1 2
    wait_for 30 in_pod 2 etcdctl endpoint health --cluster
    is 3 "$(probed 2)"
}

# bats test_tags=safety
@test "replicas: new pods join, and only surplus pods leave" {
    render_pod replicas=3
    pods_ask
    replicas_are 3
    run_pods 0 1 2
    # After `kubectl scale`: the chart's values still say three.
    replicas_are 5
    run_pods 3 4
    wait_for 90 has_voters 5
    is 1 "$(in_pod 4 etcdctl get /x --print-value-only)"
    stop_pods 4 2
    has_voters 5
    in_pod 0 etcdctl --endpoints="$(in_pod 0 etcdctl member list |
        cut -d' ' -f5 | tr -d '\n' | sed 's/,$//')" move-leader \
        "$(in_pod 0 etcdctl member list | sed -n 's/, .*t-cofre-4,.*//p')"
    replicas_are 3
    stop_pods 3 4
    has_voters 3
    replicas_are 0
    stop_pods 0 1 2
    has_voters 3
}

# openssl logs the file that each request asks for.
was_asked() { # COUNT
    [ "$(grep -c "^FILE:" api.log)" -gt "$1" ]
}

# bats test_tags=safety
@test "a pod leaves although the API server is busy at first" {
    local before leaving
    render_pod replicas=3
    pods_ask
    replicas_are 3
    run_pods 0 1 2
    wait_for 90 has_voters 3
    api_says t-cofre '{"kind":"Status"}' "429 Too Many Requests"
    before=$(grep -c "^FILE:" api.log)
    stop_pods 2 3>&- &
    leaving=$!
    wait_for 20 was_asked $((before + 1))
    replicas_are 1
    wait "$leaving"
    has_voters 2
}

# bats test_tags=safety
@test "a pod delays its restart while another one is down" {
    local stopping
    render_pod replicas=3
    pods_ask
    replicas_are 3
    run_pods 0 1 2
    in_pod 0 cofrectl member ok-to-stop --wait 120
    docker stop "$TAG-2"
    wait_for 60 in_pod 1 cofrectl endpoint health
    stop_pods 1 >hook.log 3>&- &
    stopping=$!
    wait_for 30 grep -q "waiting until" hook.log
    docker start "$TAG-2"
    wait "$stopping"
    run ! grep although hook.log
}

# bats test_tags=safety
@test "a surplus pod that the quorum needs keeps serving, even if its password is outdated" {
    local leaving
    render_pod replicas=3,auth.rbac.create=true,auth.rbac.rootPassword=r00t
    echo ETCDCTL_PASSWORD=r00t >>variables
    pods_ask
    replicas_are 3
    run_pods 0 1 2
    in_pod 0 cofrectl member ok-to-stop --wait 120
    docker exec -i "$TAG-0" cofrectl user passwd root --interactive=false <<<changed
    docker stop "$TAG-0"
    replicas_are 1
    stop_pods 1 >hook.log 3>&- &
    leaving=$!
    wait_for 30 grep -q "serving until" hook.log
    docker kill "$TAG-1"
    wait "$leaving" || true
}

# bats test_tags=safety
@test "a surplus pod that the cluster could spare keeps serving until it has left" {
    local leaving
    render_pod replicas=3,terminationGracePeriodSeconds=20
    pods_ask
    replicas_are 3
    run_pods 0 1 2
    in_pod 0 cofrectl member ok-to-stop --wait 120
    replicas_are 1
    stop_pods 1 >hook.log 3>&- &
    leaving=$!
    wait_for 30 grep -qE "serving until|not leaving" hook.log
    # Longer than the 5 s that the hook has without scaleDownWaitSeconds.
    sleep 7
    run ! grep "not leaving" hook.log
    # The node of a member that has left stops, and the hook ends with it.
    stop_pods 2 || true
    wait "$leaving" || true
    has_voters 1
}

# bats test_tags=safety
@test "a single pod without data waits for the pods that may still be members" {
    render_pod replicas=1
    pods_ask
    replicas_are 1
    echo COFRE_POSSIBLE_MEMBERS=3 >>variables
    start_pods 0
    wait_for 30 has_logged 0 "waiting.*t-cofre-2"
    run ! in_pod 0 etcdctl --command-timeout=1s put /x 1
}

# Without a security context the node's log belongs to root.
# bats test_tags=safety
@test "a preStop hook without write access to the node's log still works" {
    render_pod replicas=1
    pods_ask
    replicas_are 1
    run_pods 0
    api_says t-cofre '{"kind":"Status"}' "403 Forbidden"
    run docker exec --user 65534 "$TAG-0" cofre-stop t-cofre 9
    is 0 "$status"
    has "$output" "not leaving the cluster: cannot get the replica count from the API server"
    has "$output" "returned HTTP status 403"
}

users_are_on() {
    in_pod 0 env -u ETCDCTL_USER -u ETCDCTL_PASSWORD etcdctl user list 2>&1 |
        grep "user name is empty"
}

# bats test_tags=access
@test "a cluster enables authentication without the chart's job" {
    render_pod auth.rbac.create=true,auth.rbac.rootPassword=r00t,replicas=1
    echo ETCDCTL_PASSWORD=r00t >>variables
    run_pods 0
    wait_for 30 users_are_on
    is 1 "$(in_pod 0 etcdctl get /x --print-value-only)"
    # A restart does not enable authentication again after an administrator has
    # disabled it.
    in_pod 0 etcdctl auth disable
    docker restart "$TAG-0"
    wait_for 60 in_pod 0 etcdctl put /x 2
    run users_are_on
    [ "$status" != 0 ]
    # The cluster had no users before the upgrade.
    in_pod 0 rm /var/lib/cofre/data/member/auth-enabled
    docker restart "$TAG-0"
    wait_for 60 users_are_on
}

# bats test_tags=safety
@test "the first pod without data joins the pods of a kubectl scale and forms no second cluster" {
    render_pod replicas=1
    pods_ask
    replicas_are 1
    run_pods 0
    replicas_are 3
    run_pods 1 2
    wait_for 90 has_voters 3
    docker rm -fv "$TAG-0"
    run_pods 0
    wait_for 90 has_voters 3
    is 1 "$(in_pod 0 etcdctl get /x --print-value-only)"
}

# bats test_tags=safety
@test "a new cluster begins with a backup" {
    render_pod replicas=1
    run_pods 0
    in_pod 0 etcdctl put /kept yes
    in_pod 0 etcdctl snapshot save /var/lib/cofre/backup.db
    docker cp "$TAG-0:/var/lib/cofre/backup.db" snapshot/
    chmod -R a+rX snapshot .
    docker rm -fv "$TAG-0"
    render_pod startFromSnapshot.enabled=true,startFromSnapshot.existingClaim=c,startFromSnapshot.snapshotFilename=backup.db
    run_pods 0 1 2
    wait_for 90 has_voters 3
    is yes "$(in_pod 2 etcdctl get /kept --print-value-only)"
}

# Runs the Deployment that follows the changes.
run_backup_pod() { # SETTING,...
    local command
    render --set "$1" -s templates/backup.yaml >backup.yaml
    mapfile -t command < <(sed -n '/ command:$/,/ env:$/s/^ *- //p' backup.yaml | tr -d '"')
    docker run -d --name "$TAG-backup" --network "$TAG" --read-only --user 10001:10001 \
        --tmpfs /tmp -v "$TAG-backups:/backups" -e "ETCDCTL_ENDPOINTS=t-cofre-0.$DOMAIN:2379" \
        -e ETCDCTL_USER=root:r00t "$COFRE_IMAGE" "${command[@]}" >/dev/null
    has "$(<backup.yaml)" "httpGet: { path: /health, port: 2382 }"
    wait_for 60 in_pod backup wget -q -O- http://127.0.0.1:2382/health
}

run_restore_job() { # SETTING,...
    render --set "$1" --dry-run=server -s templates/restore.yaml >job.yaml
    has "$(<job.yaml)" "name: data-t-cofre-0"
    has "$(<job.yaml)" "secretKeyRef: { name: key, key: identity"
    awk '/- name:/ { name = $3 } / value:/ { gsub(/"/, "", $2); print name "=" $2 }' \
        job.yaml >job.env
    # shellcheck disable=SC2046 # the words of the command
    docker run --rm --network none --read-only --user 10001:10001 --env-file job.env \
        -e "COFRE_RESTORE_IDENTITY=$(<backup.key)" -v "$TAG-backups:/snapshot:ro" \
        -v "$TAG-data:/var/lib/cofre" "$COFRE_IMAGE" \
        $(sed -n 's/.*command: \[\(.*\)\]/\1/p' job.yaml | tr -d ,)
}

is_backed_up() { # TEXT
    docker exec -i "$TAG-backup" cofrectl backup fetch /backups /backups/state --identity - \
        <backup.key || return 1
    in_pod backup grep -q "$1" /backups/state
}

# bats test_tags=safety
@test "all is lost twice; one install restores three pods with users from a claim for one machine" {
    local round values=auth.rbac.create=true,auth.rbac.rootPassword=r00t
    values+=,backup.enabled=true,backup.follow=true,backup.compress=true
    values+=",backup.encryptTo[0]=$("$COFRECTL" backup keygen backup.key)"
    render_pod "$values,replicas=1"
    echo ETCDCTL_PASSWORD=r00t >>variables
    run_pods 0
    wait_for 30 users_are_on
    api_objects_start
    api_has PersistentVolumeClaim c '"spec": {"accessModes": ["ReadWriteOnce"]}'
    values+=,startFromSnapshot.enabled=true,startFromSnapshot.existingClaim=c
    values+=,startFromSnapshot.identitySecret=key
    for round in 1 2; do
        run_backup_pod "$values"
        in_pod 0 etcdctl put "/round/$round" "written-$round"
        wait_for 30 is_backed_up "written-$round"
        docker rm -fv "$TAG"-{0,1,2,backup}
        docker volume rm -f "$TAG-data"
        run_restore_job "$values"
        render_pod "$values" --dry-run=server
        run ! grep "claimName: c" set.yaml
        echo ETCDCTL_PASSWORD=r00t >>variables
        HAS_CLAIM=1 run_pods 0 1 2
        wait_for 90 has_voters 3
        is "$round" "$(in_pod 2 etcdctl get --prefix /round/ | grep -c written)"
        has "$(docker logs "$TAG-0" 2>&1)" "the restore job restored revision"
    done
    users_are_on
}

# bats test_tags=safety
@test "no job restores where the pods can mount the claim, or may have data" {
    local values=startFromSnapshot.enabled=true,startFromSnapshot.existingClaim=c
    local once='"spec": {"accessModes": ["ReadWriteOnce"]}'
    kinds_are() { # NUMBER OF JOBS AND CLAIMS, NUMBER OF MOUNTS, FLAG...
        render --set "$values" --dry-run=server "${@:3}" >all.yaml
        is "$1" "$(grep -c '^# Source: .*/restore.yaml' all.yaml)"
        is "$2" "$(grep -c 'claimName: c,' all.yaml)"
    }
    api_objects_start
    api_has PersistentVolumeClaim c '"spec": {"accessModes": ["ReadWriteMany"]}'
    kinds_are 0 1
    api_has PersistentVolumeClaim c "$once"
    kinds_are 3 1
    has "$(render --set "$values" --dry-run=server -s templates/restore.yaml)" "activeDeadlineSeconds: 7200"
    # An earlier job has failed.
    api_has PersistentVolumeClaim data-t-cofre-0 "$once"
    kinds_are 2 1
    kinds_are 2 1 --is-upgrade
    has "$(<all.yaml)" "helm.sh/hook: pre-install,pre-upgrade"
    api_has Pod t-cofre-0 '"spec": {}'
    kinds_are 0 0 --is-upgrade
    rm objects/t-cofre-0.json
    api_has PersistentVolumeClaim data-t-cofre-2 "$once"
    kinds_are 0 1
    api_has StatefulSet t-cofre '"spec": {"replicas": 3}, "status": {}'
    kinds_are 0 1 --is-upgrade
    api_has StatefulSet t-cofre '"spec": {"replicas": 3}, "status": {},
        "metadata": {"annotations": {"cofre/restored-by-job": "true"}}'
    kinds_are 0 0 --is-upgrade
}

# bats test_tags=safety
@test "standbyOf: pods join as standbys, stop without waiting, scale down, and stay ready when cut off" {
    local path
    docker run -d --name "$TAG-main" --network "$TAG" --network-alias main -e HostIP=main \
        -e ETCD_ROOT_PASSWORD=r00t -e ETCDCTL_USER=root:r00t "$COFRE_IMAGE" cofre-start
    wait_for 60 in_pod main cofrectl put /x 1
    render_pod 'standbyOf={main},replicas=2,auth.rbac.create=true,auth.rbac.rootPassword=r00t'
    echo ETCDCTL_PASSWORD=r00t >>variables
    pods_ask
    replicas_are 2
    run_pods 0 1
    wait_for 60 has_lines 2 ', standby, ' in_pod main cofrectl member list
    wait_for 30 in_pod 0 cofrectl endpoint health
    wait_for 30 in_pod 1 cofrectl defrag
    # A voter would wait, because the main site tolerates no failure.
    replicas_are 3
    is "" "$(stop_pods 0)"
    replicas_are 1
    stop_pods 1
    has_lines 1 ', standby, ' in_pod main cofrectl member list
    docker kill "$TAG-main"
    wait_for 30 eval '! in_pod 0 wget -qO- http://localhost:2379/readyz'
    path=$(sed -n 's/.*path: "\(.readyz.*\)", port.*/\1/p' set.yaml)
    in_pod 0 wget -qO- "http://localhost:2379$path"
    is 1 "$(in_pod 0 cofrectl get /x --consistency s --print-value-only)"
}
