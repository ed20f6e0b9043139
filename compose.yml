# Three nodes on one network. `make up` builds the image on this machine and
# starts them; `docker compose up -d --wait` builds it from the Dockerfile.
#   docker compose exec cofre1 etcdctl member list -w table
# Clients on the host connect to 127.0.0.1:2379, :22379 and :32379.
# Set COMPOSE_PROFILES=backup,monitoring in .env to also take backups and run Prometheus and
# Grafana; see docs/guides/backups.md and docs/guides/monitoring.md.
# Add deploy/tls.yml to encrypt all traffic.
# .env.example describes the settings.

x-node: &node
  image: ${COFRE_IMAGE:-cofre:latest}
  build: .
  # Bootstraps the cluster, and adds a node back if it has lost its volume.
  command: [cofre-start]
  restart: unless-stopped
  networks: [cofre]
  secrets: [restore-identity]
  env_file: [deploy/compose/node.env, deploy/compose/s3.env]
  # Allows time to transfer leadership before the node stops.
  stop_grace_period: 20s
  user: "10001:10001"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: { max-size: 20m, max-file: "3" }
  healthcheck:
    test: [CMD, /usr/local/bin/cofrectl, endpoint, health]
    interval: 5s
    timeout: 6s
    retries: 6
    start_period: 10s

# Credentials for a cluster with authentication enabled.
x-access: &access
  ETCDCTL_USER: ${ETCDCTL_USER:-}

x-environment: &environment
  <<: *access
  COFRE_RESTORE: ${COFRE_RESTORE:-}
  COFRE_RESTORE_IDENTITY: ${COFRE_RESTORE_IDENTITY:-}
  # Compose recreates a container when its variables change, but not when a secret's file does.
  COFRE_RESTORE_IDENTITY_FILE: ${COFRE_RESTORE_IDENTITY_FILE:-}
  ETCD_DATA_DIR: /var/lib/cofre/data
  # cofrectl writes its temporary files here, because the root file system is read-only.
  TMPDIR: /var/lib/cofre
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_INITIAL_CLUSTER_TOKEN: ${COFRE_TOKEN:-cofre}
  ETCD_INITIAL_CLUSTER: cofre1=http://cofre1:2380,cofre2=http://cofre2:2380,cofre3=http://cofre3:2380
  ETCD_INITIAL_CLUSTER_STATE: new
  ETCD_PEER_ALLOW_PLAINTEXT: ${ETCD_PEER_ALLOW_PLAINTEXT:-}
  ETCD_QUOTA_BACKEND_BYTES: ${ETCD_QUOTA_BACKEND_BYTES:-0}
  ETCD_AUTO_COMPACTION_MODE: ${ETCD_AUTO_COMPACTION_MODE:-periodic}
  ETCD_AUTO_COMPACTION_RETENTION: ${ETCD_AUTO_COMPACTION_RETENTION:-0}
  ETCD_LEADER_PRIORITY: ${ETCD_LEADER_PRIORITY:-1}
  ETCD_LOG_LEVEL: ${ETCD_LOG_LEVEL:-info}

services:
  cofre1:
    <<: *node
    hostname: cofre1
    environment:
      <<: *environment
      ETCD_NAME: cofre1
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://cofre1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://cofre1:2379
      ETCD_PUBLISHED_CLIENT_PORT: ${COFRE_PORT1:-2379}
    ports: ["127.0.0.1:${COFRE_PORT1:-2379}:2379"]
    volumes:
      - ${COFRE_DATA:-data}1:/var/lib/cofre
      - ${BACKUP_VOLUME:-backups}:/backups:ro
      - ${COFRE_FILES:-/dev/null}:/cofre-files:ro
  cofre2:
    <<: *node
    hostname: cofre2
    environment:
      <<: *environment
      ETCD_NAME: cofre2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://cofre2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://cofre2:2379
      ETCD_PUBLISHED_CLIENT_PORT: ${COFRE_PORT2:-22379}
    ports: ["127.0.0.1:${COFRE_PORT2:-22379}:2379"]
    volumes:
      - ${COFRE_DATA:-data}2:/var/lib/cofre
      - ${BACKUP_VOLUME:-backups}:/backups:ro
      - ${COFRE_FILES:-/dev/null}:/cofre-files:ro
  cofre3:
    <<: *node
    hostname: cofre3
    environment:
      <<: *environment
      ETCD_NAME: cofre3
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://cofre3:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://cofre3:2379
      ETCD_PUBLISHED_CLIENT_PORT: ${COFRE_PORT3:-32379}
    ports: ["127.0.0.1:${COFRE_PORT3:-32379}:2379"]
    volumes:
      - ${COFRE_DATA:-data}3:/var/lib/cofre
      - ${BACKUP_VOLUME:-backups}:/backups:ro
      - ${COFRE_FILES:-/dev/null}:/cofre-files:ro

  # Takes periodic backups. If BACKUP_VOLUME is a host directory, it must be writable by user 10001.
  backup:
    image: ${COFRE_IMAGE:-cofre:latest}
    build: .
    profiles: [backup]
    secrets: [backup-recipients]
    env_file: [deploy/compose/s3.env]
    command:
      - /bin/sh
      - -c
      - |
        case $$3 in
        s3://*) ;;
        /var/lib/cofre | /var/lib/cofre/* | [!/]*)
          # An anonymous volume has a name of 64 digits.
          if grep -qE '/[0-9a-f]{64}/_data /var/lib/cofre ' /proc/self/mountinfo &&
            ! grep -q ' /var/lib/cofre/' /proc/mounts; then
            echo "BACKUP_TO=$$3 would be deleted with the container: use /backups or s3://BUCKET/PREFIX" >&2
            exit 1
          fi
        esac
        if [ -c /cofre-files ] && [ ! -e "$${AWS_CA_BUNDLE:-/}" ]; then
          echo "ignoring AWS_CA_BUNDLE, because this container has no such file; see COFRE_FILES" >&2
          unset AWS_CA_BUNDLE
        fi
        exec cofrectl "$$@" $${BACKUP_ENCRYPT_TO_FILE:+--encrypt-to=/run/secrets/backup-recipients}
      - sh
      - backup
      - save
      - ${BACKUP_TO:-/backups}
      - --every=${BACKUP_EVERY:-1h}
      - --follow=${BACKUP_FOLLOW:-true}
      - --keep=${BACKUP_KEEP:-48}
      - --prove=${BACKUP_PROVE:-true}
      - --compress=${BACKUP_COMPRESS:-false}
      - --encrypt-to=${BACKUP_ENCRYPT_TO:-}
      - --metrics-port=2382
    environment:
      <<: *access
      ETCDCTL_ENDPOINTS: cofre1:2379,cofre2:2379,cofre3:2379
      BACKUP_ENCRYPT_TO_FILE: ${BACKUP_ENCRYPT_TO_FILE:-}
      BACKUP_LOCK: ${BACKUP_LOCK:-false}
      # Holds backups until they are encrypted or uploaded, and the data of the node that verifies
      # them. This is the image's volume, so no plaintext is written next to encrypted backups.
      TMPDIR: /var/lib/cofre
    volumes:
      - ${BACKUP_VOLUME:-backups}:/backups:${BACKUP_MOUNT:-rw}
      - ${COFRE_FILES:-/dev/null}:/cofre-files:ro
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, -Y, "off", "http://127.0.0.1:2382/health"]
      interval: 5s
      timeout: 6s
      # Backups pause while `up` replaces all nodes, and `--wait` fails on an unhealthy container.
      retries: 18
      start_period: 60s
    restart: unless-stopped
    networks: [cofre]
    user: "10001:10001"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.3}
    profiles: [monitoring]
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=${PROMETHEUS_RETENTION:-15d}
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./deploy/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/monitoring/nodes.yml:/etc/prometheus/nodes.yml:ro
      - ./helm/cofre/files/rules.yml:/etc/prometheus/rules.yml:ro
      - prometheus:/prometheus
    restart: unless-stopped
    networks: [cofre]
  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:13.3.1}
    profiles: [monitoring]
    environment:
      # Anyone can view the dashboards. To change them, log in as `admin`.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-admin}
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/cofre.json
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./deploy/monitoring/datasource.yml:/etc/grafana/provisioning/datasources/cofre.yml:ro
      - ./deploy/monitoring/dashboards.yml:/etc/grafana/provisioning/dashboards/cofre.yml:ro
      - ./helm/cofre/files/dashboard.json:/var/lib/grafana/dashboards/cofre.json:ro
      - grafana:/var/lib/grafana
    restart: unless-stopped
    networks: [cofre]

networks:
  cofre: {}

volumes:
  data1: {}
  data2: {}
  data3: {}
  backups: {}
  prometheus: {}
  grafana: {}

# /dev/null means that no file is configured.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
