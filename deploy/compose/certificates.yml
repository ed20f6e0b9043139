# The container that generates certificates. The TLS Compose files extend this service. It does not
# start a node.
services:
  certificates:
    image: ${COFRE_IMAGE:-cofre:latest}
    build: ../..
    network_mode: none
    read_only: true
    # Runs as root, with only the capabilities needed to make the nodes' user own the files.
    user: "0:0"
    cap_drop: [ALL]
    cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
    security_opt: ["no-new-privileges:true"]
    # Replaces the image's data volume, because this container has no data.
    tmpfs: /var/lib/cofre
    # The CA key is on a volume that no node mounts.
    volumes: ["${CaFolder:-ca}:/ca", "certificates:/certificates"]

volumes:
  ca: {}
  certificates: {}
