# A single node that uses this machine's address in all its URLs. Add these lines to .env in the
# checkout, so that `docker compose` works from any shell without -f:
#   COMPOSE_FILE=deploy/compose/hostip.yml
#   HostIP=192.0.2.10
# Then run:
#   docker compose up -d --wait
#   docker compose exec etcd etcdctl member list -w table
# For a multi-machine cluster, add the same host list on every machine. The first `up` waits for all
# of them.
#   COFRE_HOSTS=192.0.2.10,192.0.2.11,192.0.2.12
# A machine that starts later joins the cluster, even if it has lost its volume. The client port
# must be the same on all machines. See docs/guides/compose.md.
# A two-machine cluster also needs shared storage to survive the failure of either machine. For a
# NAS mounted at /mnt/nas, with a directory named cofre that is writable by user 10001:
#   WITNESS_VOLUME=/mnt/nas
#   WITNESS_MOUNT=rslave
#   COFRE_WITNESS=/witness/cofre
# For a standby at a second site, also list the machines at the main site. See docs/guides/standby.md.
#   COFRE_STANDBY_OF=198.51.100.10,198.51.100.11,198.51.100.12
# An IPv6 address may be in brackets: HostIP=[2001:db8::10]
# Instead of COFRE_HOSTS, you can give each machine a name and the URLs of the others:
#   NodeName=b
#   OtherNodes=a=http://192.0.2.10:2380,c=http://192.0.2.12:2380
# To take backups, set COMPOSE_PROFILES=backup on one machine. See docs/guides/backups.md.
services:
  etcd:
    image: ${COFRE_IMAGE:-cofre:latest}
    build: ../..
    restart: unless-stopped
    networks: [default, cofre]
    secrets: [restore-identity]
    env_file: [node.env, s3.env]
    user: "10001:10001"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 20s
    ports:
      - "${ClientPort:-2379}:2379"
      - "${PeerPort:-2380}:2380"
    volumes:
      - ${COFRE_DATA:-data}:/var/lib/cofre
      - ${BACKUP_VOLUME:-backups}:/backups:ro
      - ${COFRE_FILES:-/dev/null}:/cofre-files:ro
      - /etc/ssl/certs:/etc/ssl/certs:ro
      - ${WITNESS_VOLUME:-witness}:/witness:${WITNESS_MOUNT:-rw}
    command: [/usr/local/bin/cofre-start]
    environment:
      HostIP: ${HostIP:?set HostIP to the address of this machine in .env, as shown at the top of this file}
      COFRE_HOSTS: ${COFRE_HOSTS:-}
      COFRE_STANDBY_OF: ${COFRE_STANDBY_OF:-}
      COFRE_WITNESS: ${COFRE_WITNESS:-}
      COFRE_CLIENT_PORT: ${ClientPort:-2379}
      COFRE_PEER_PORT: ${PeerPort:-2380}
      ETCD_NAME: ${NodeName:-}
      ETCD_INITIAL_CLUSTER: ${OtherNodes:-}
      ETCD_INITIAL_CLUSTER_STATE: ${ClusterState:-new}
      ETCD_INITIAL_CLUSTER_TOKEN: ${ClusterToken:-etcd-cluster}
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_PEER_ALLOW_PLAINTEXT: ${ETCD_PEER_ALLOW_PLAINTEXT:-}
      ETCD_QUOTA_BACKEND_BYTES: ${ETCD_QUOTA_BACKEND_BYTES:-0}
      ETCD_AUTO_COMPACTION_MODE: ${ETCD_AUTO_COMPACTION_MODE:-periodic}
      ETCD_AUTO_COMPACTION_RETENTION: ${ETCD_AUTO_COMPACTION_RETENTION:-0}
      ETCD_LEADER_PRIORITY: ${ETCD_LEADER_PRIORITY:-1}
      ETCD_LOG_LEVEL: ${ETCD_LOG_LEVEL:-info}
      COFRE_RESTORE: ${COFRE_RESTORE:-}
      COFRE_RESTORE_IDENTITY: ${COFRE_RESTORE_IDENTITY:-}
      # Compose recreates a container when its variables change, but not when a secret's file does.
      COFRE_RESTORE_IDENTITY_FILE: ${COFRE_RESTORE_IDENTITY_FILE:-}
      # cofrectl writes its temporary files here, because the root file system is read-only.
      TMPDIR: /var/lib/cofre
      ETCDCTL_USER: ${ETCDCTL_USER:-}
    healthcheck:
      test: [CMD, /usr/local/bin/cofrectl, endpoint, health]
      interval: 5s
      timeout: 6s
      retries: 6
      # While the node waits for the other machines, it does not count as unhealthy.
      start_period: 10m

  backup:
    extends: { file: ../../compose.yml, service: backup }
    # By default, Docker chooses a free port that only this machine can reach.
    ports: ["${BACKUP_METRICS_PORT:-127.0.0.1:}:2382"]
    environment:
      ETCDCTL_ENDPOINTS: etcd:2379

networks:
  # The network that the backup container uses.
  cofre: {}

volumes:
  backups: {}
  data: {}
  witness: {}

# /dev/null means that no file is configured.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
