# As hostip.yml, with all traffic encrypted. The certificates are made at the first
# start and renewed automatically. Put these lines into the checkout's .env:
#   COMPOSE_FILE=deploy/compose/hostip-tls.yml
#   HostIP=192.0.2.10
# Then run:
#   docker compose up -d --wait
#   docker compose exec etcd etcdctl member list -w table
# Several machines need one CA. Beside COFRE_HOSTS, or NodeName and OtherNodes
# with https://, give each machine a folder for the CA; start one machine, and
# copy its folder to the others before they start:
#   CaFolder=/etc/cofre-ca
# Clients need the CA, and with ClientCA=/certificates/ca.pem also a certificate: see
# tls.yml.

services:
  certificates:
    extends: { file: certificates.yml, service: certificates }
    command: [cofre-certificates, make, "${HostIP:?set HostIP to the address of this machine in .env, as the first lines of this file show}", etcd]
  renewal:
    extends: { file: certificates.yml, service: certificates }
    command: [cofre-certificates, keep, "${HostIP}", etcd]
    restart: unless-stopped
    depends_on: &made
      certificates: { condition: service_completed_successfully }

  etcd:
    extends: { file: hostip.yml, service: etcd }
    env_file: [tls-client.env]
    volumes: ["certificates:/certificates:ro"]
    depends_on: *made
    environment:
      ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
      ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
    # Members connect from addresses that Docker assigns, so their certificates are
    # not compared with the address. They must be signed by the CA and have the name
    # of a node, which certificates of clients do not have.
    command: >
      /usr/local/bin/cofre-start
      --cert-file /certificates/node.pem
      --key-file /certificates/node.key
      --trusted-ca-file=${ClientCA:-}
      --peer-cert-file /certificates/node.pem
      --peer-key-file /certificates/node.key
      --peer-trusted-ca-file /certificates/ca.pem
      --peer-client-cert-auth
      --peer-cert-allowed-hostname node
      --peer-skip-client-san-verification

  backup:
    extends: { file: hostip.yml, service: backup }
    env_file: [tls-client.env]
    volumes: ["certificates:/certificates:ro"]
    environment:
      ETCDCTL_ENDPOINTS: https://etcd:2379

networks:
  cofre: {}

volumes:
  backups: {}
  ca: {}
  certificates: {}
  data: {}
  witness: {}

# /dev/null stands for no file.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
