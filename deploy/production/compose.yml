# One host of a cluster from `cofrectl cluster` or `init`. It uses the same paths and ports as the systemd service.
name: cofre-host

x-common: &common
  image: ${COFRE_IMAGE:-cofre:latest}
  # manage writes this file.
  extends: {file: compose.logs.yml, service: logs}
  restart: unless-stopped
  network_mode: host
  user: "10001:10001"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    ETCDCTL_CACERT: /etc/cofre/trusted.pem
    ETCDCTL_CERT: /etc/cofre/node.pem
    ETCDCTL_KEY: /etc/cofre/node.key
    TMPDIR: /var/lib/cofre
    # Shows `cofrectl cluster apply` whether the container is outdated.
    COFRE_SETTINGS_ID: ${COFRE_SETTINGS_ID:-}
  volumes:
    - /etc/cofre:/etc/cofre:ro
    - /var/lib/cofre:/var/lib/cofre
    - ${BACKUP_VOLUME}:${BACKUP_VOLUME}

services:
  etcd:
    <<: *common
    # It reads cofre.env at every start, whereas variables here would be as old as the container.
    # An older image rejects the flag, instead of starting an open node.
    command: [cofre-start, --auth-file=/etc/cofre/users.yaml]
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, cofrectl, endpoint, health]
      interval: 10s
      timeout: 6s
      # The node waits for the other hosts.
      start_period: 10m

  backup:
    <<: *common
    profiles: [backup]
    env_file: [cofre.env]
    command:
      - cofrectl
      - backup
      - save
      - ${BACKUP_TO}
      - --every=${BACKUP_EVERY:-1h}
      - --follow=${BACKUP_FOLLOW:-true}
      - --keep=${BACKUP_KEEP:-48}
      - --prove=${BACKUP_PROVE:-true}
      - --compress=${BACKUP_COMPRESS:-false}
      - --encrypt-to=${BACKUP_ENCRYPT_TO}
      - --metrics-port=${BACKUP_METRICS_PORT:-0}
