# Adds TLS to the three nodes in compose.yml, even if the cluster is already running without it:
#   docker compose -f compose.yml -f deploy/tls.yml up -d --wait
# Add this line to .env so that later commands do not need -f:
#   COMPOSE_FILE=compose.yml:deploy/tls.yml
# To turn TLS off again, remove that line and run:
#   ETCD_PEER_ALLOW_PLAINTEXT=true docker compose up -d --wait --remove-orphans
# Certificates are generated on the first start and renewed automatically. Clients need the CA
# certificate; see docs/guides/tls.md. Paths are relative to compose.yml.

x-environment: &environment
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  # For Prometheus, which has no certificate.
  ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
  ETCD_INITIAL_CLUSTER: cofre1=https://cofre1:2380,cofre2=https://cofre2:2380,cofre3=https://cofre3:2380
  ETCD_TRUSTED_CA_FILE: ${ClientCA:-}

x-node: &node
  env_file: [deploy/compose/tls-node.env, deploy/compose/tls-client.env]
  volumes: ["certificates:/certificates:ro"]
  depends_on: &made
    certificates: { condition: service_completed_successfully }

services:
  certificates:
    extends: { file: deploy/compose/certificates.yml, service: certificates }
    command: [cofre-certificates, make, cofre1, cofre2, cofre3]
  renewal:
    extends: { file: deploy/compose/certificates.yml, service: certificates }
    command: [cofre-certificates, keep, cofre1, cofre2, cofre3]
    restart: unless-stopped
    depends_on: *made

  cofre1:
    <<: *node
    environment:
      <<: *environment
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://cofre1:2380
      ETCD_ADVERTISE_CLIENT_URLS: https://cofre1:2379
  cofre2:
    <<: *node
    environment:
      <<: *environment
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://cofre2:2380
      ETCD_ADVERTISE_CLIENT_URLS: https://cofre2:2379
  cofre3:
    <<: *node
    environment:
      <<: *environment
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://cofre3:2380
      ETCD_ADVERTISE_CLIENT_URLS: https://cofre3:2379

  backup:
    env_file: [deploy/compose/tls-client.env]
    volumes: ["certificates:/certificates:ro"]
    environment:
      ETCDCTL_ENDPOINTS: https://cofre1:2379,https://cofre2:2379,https://cofre3:2379
  prometheus:
    volumes: ["./deploy/monitoring/nodes-tls.yml:/etc/prometheus/nodes.yml:ro"]

volumes:
  ca: {}
  certificates: {}
