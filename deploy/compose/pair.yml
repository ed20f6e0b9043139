# The old path of deploy/cofre-pair/compose.yml, with the same project name and volumes. Requires
# Compose 2.20 or later.
name: cofre-pair

include: [../cofre-pair/compose.yml]
