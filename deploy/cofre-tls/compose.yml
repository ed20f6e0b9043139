# Three nodes that encrypt all traffic, in a project of their own with the names etcd, etcd2
# and etcd3. deploy/tls.yml does the same for the nodes of compose.yml. The certificates are
# made at the first start and renewed automatically:
#   docker compose -f deploy/cofre-tls/compose.yml up -d --wait
#   docker compose -f deploy/cofre-tls/compose.yml exec etcd etcdctl member list -w table
# Clients of this machine, at 127.0.0.1:2379, :22379 and :32379, need the CA:
#   docker compose -f deploy/cofre-tls/compose.yml exec -T renewal cat /certificates/ca.pem >ca.pem
# With ClientCA=/certificates/ca.pem they also need a certificate: root.pem and
# root.key in the same folder are that of the user root.
# The name of the project is that of this file's folder, cofre-tls. For a cluster
# that was started with deploy/compose/tls.yml keep using that path, so that it keeps
# its volumes.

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

# /dev/null stands for no file.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
