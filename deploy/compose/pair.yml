# deploy/cofre-pair/compose.yml under its old path, with the same project and volumes. It needs
# Compose 2.20 or later.
name: cofre-pair

include: [../cofre-pair/compose.yml]
