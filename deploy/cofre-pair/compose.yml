# Two nodes and a witness on one machine, for trying out docs/guides/two-hosts.md:
#   docker compose -f deploy/cofre-pair/compose.yml up -d --wait
#   docker compose -f deploy/cofre-pair/compose.yml kill cofre1
#   docker compose -f deploy/cofre-pair/compose.yml exec cofre2 etcdctl put greeting hello
#   docker compose -f deploy/cofre-pair/compose.yml start cofre1
# The witness is a volume that both nodes mount. For two real hosts, use hostip.yml.

x-node: &node
  environment:
    COFRE_WITNESS: ${COFRE_WITNESS:-/witness}
    ETCD_INITIAL_CLUSTER: cofre1=http://cofre1:2380,cofre2=http://cofre2:2380
  volumes: ["${WITNESS_VOLUME:-witness}:/witness:${WITNESS_MOUNT:-rw}"]

services:
  cofre1:
    <<: *node
    extends: { file: ../../compose.yml, service: cofre1 }
  cofre2:
    <<: *node
    extends: { file: ../../compose.yml, service: cofre2 }

  backup:
    extends: { file: ../../compose.yml, service: backup }
    environment:
      ETCDCTL_ENDPOINTS: cofre1:2379,cofre2:2379

networks:
  cofre: {}

volumes:
  backups: {}
  data1: {}
  data2: {}
  witness: {}

# /dev/null means that no file is configured.
secrets:
  backup-recipients: { file: "${BACKUP_ENCRYPT_TO_FILE:-/dev/null}" }
  restore-identity: { file: "${COFRE_RESTORE_IDENTITY_FILE:-/dev/null}" }
