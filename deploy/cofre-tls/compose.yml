# Three nodes named etcd, etcd2 and etcd3, in a separate project, with all traffic encrypted.
# deploy/tls.yml does the same for the nodes in compose.yml. Certificates are generated on the first
# start and renewed automatically:
#   docker compose -f deploy/cofre-tls/compose.yml up -d --wait
#   docker compose -f deploy/cofre-tls/compose.yml exec etcd etcdctl member list -w table
# Clients on the host connect to 127.0.0.1:2379, :22379 and :32379, and need the CA certificate:
#   docker compose -f deploy/cofre-tls/compose.yml exec -T renewal cat /certificates/ca.pem >ca.pem
# With ClientCA=/certificates/ca.pem, they also need a client certificate. The root user's
# certificate and key are root.pem and root.key in the same directory.
# The project is named after this file's directory, cofre-tls. If you started a cluster with
# deploy/compose/tls.yml, keep using that path so that the cluster keeps its volumes.

x-environment: &environment
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: etcd=https://etcd:2380,etcd2=https://etcd2:2380,etcd3=https://etcd3:2380
  ETCD_TRUSTED_CA_FILE: ${ClientCA:-}

x-node: &node
  env_file: [../compose/tls-node.env, ../compose/tls-client.env]
  volumes: ["certificates:/certificates:ro"]
  depends_on: &made
    certificates: { condition: service_completed_successfully }

services:
  certificates:
    extends: { file: ../compose/certificates.yml, service: certificates }
    command: [cofre-certificates, make, etcd, etcd2, etcd3]
  renewal:
    extends: { file: ../compose/certificates.yml, service: certificates }
    command: [cofre-certificates, keep, etcd, etcd2, etcd3]
    restart: unless-stopped
    depends_on: *made

  etcd:
    <<: *node
    extends: { file: ../../compose.yml, service: cofre1 }
    hostname: etcd
    environment:
      <<: *environment
      ETCD_NAME: etcd
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd:2380
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd:2379
  etcd2:
    <<: *node
    extends: { file: ../../compose.yml, service: cofre2 }
    hostname: etcd2
    environment:
      <<: *environment
      ETCD_NAME: etcd2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd2:2380
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd2:2379
  etcd3:
    <<: *node
    extends: { file: ../../compose.yml, service: cofre3 }
    hostname: etcd3
    environment:
      <<: *environment
      ETCD_NAME: etcd3
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://etcd3:2380
      ETCD_ADVERTISE_CLIENT_URLS: https://etcd3:2379

  backup:
    extends: { file: ../../compose.yml, service: backup }
    env_file: [../compose/tls-client.env]
    volumes: ["certificates:/certificates:ro"]
    environment:
      ETCDCTL_ENDPOINTS: https://etcd:2379,https://etcd2:2379,https://etcd3:2379

networks:
  cofre: {}

volumes:
  backups: {}
  ca: {}
  certificates: {}
  data1: {}
  data2: {}
  data3: {}

# /dev/null means that no file is configured.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
