# Any number of nodes, as replicas of one service on one Docker engine:
#   echo COMPOSE_FILE=deploy/cofre-scale/compose.yml >>.env
#   echo COFRE_REPLICAS=5 >>.env
#   docker compose up -d --wait
#   docker compose exec cofre etcdctl member list -w table
# Unlike COFRE_REPLICAS, --scale applies to a single command, so the next `up` stops the extra
# nodes. New nodes join automatically. Before you scale down, remove the highest-numbered nodes from
# the cluster:
#   docker compose exec --index 5 cofre cofre-leave
# The nodes share one volume, and each has its own directory on it. To take backups, set
# COMPOSE_PROFILES=backup; see docs/guides/backups.md.
# The project is named after this file's directory, cofre-scale. If you started a cluster with
# deploy/compose/scale.yml, keep using that path so that the cluster keeps its volume.
services:
  cofre:
    image: ${COFRE_IMAGE:-cofre:latest}
    build: ../..
    command: [cofre-start]
    deploy: { replicas: "${COFRE_REPLICAS:-3}" }
    restart: unless-stopped
    networks: [default, cofre]
    secrets: [restore-identity]
    env_file: [../compose/node.env, ../compose/s3.env]
    stop_grace_period: 20s
    user: "10001:10001"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - ${COFRE_DATA:-data}:/var/lib/cofre
      - ${BACKUP_VOLUME:-backups}:/backups:ro
      - ${COFRE_FILES:-/dev/null}:/cofre-files:ro
    # One port per node.
    ports: ["127.0.0.1:${ClientPorts:-2379-2387}:2379"]
    environment:
      COFRE_SERVICE: cofre
      ETCD_INITIAL_CLUSTER_TOKEN: ${ClusterToken:-cofre}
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
      start_period: 10s

  backup:
    extends: { file: ../../compose.yml, service: backup }
    environment:
      ETCDCTL_ENDPOINTS: cofre:2379

networks:
  # The network that the backup container uses.
  cofre: {}

volumes:
  backups: {}
  data: {}

# /dev/null means that no file is configured.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
