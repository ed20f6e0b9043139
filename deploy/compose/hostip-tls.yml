# Like hostip.yml, but with all traffic encrypted. Certificates are generated on the first start and
# renewed automatically. Add these lines to .env in the checkout:
#   COMPOSE_FILE=deploy/compose/hostip-tls.yml
#   HostIP=192.0.2.10
# Then run:
#   docker compose up -d --wait
#   docker compose exec etcd etcdctl member list -w table
# All machines must use the same CA. In addition to COFRE_HOSTS (or NodeName and OtherNodes with
# https:// URLs), set a CA directory on each machine. Start one machine, then copy its CA directory
# to the others before you start them:
#   CaFolder=/etc/cofre-ca
# Clients need the CA certificate. With ClientCA=/certificates/ca.pem, they also need a client
# certificate. See tls.yml.

services:
  certificates:
    extends: { file: certificates.yml, service: certificates }
    command: [cofre-certificates, make, "${HostIP:?set HostIP to the address of this machine in .env, as shown at the top of this file}", etcd]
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
    # Members connect from addresses that Docker assigns, so their certificates are not checked
    # against the source address. They must be signed by the CA and contain the name "node", which
    # client certificates do not.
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

# /dev/null means that no file is configured.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
