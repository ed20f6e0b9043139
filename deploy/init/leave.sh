#!/bin/sh
# Permanently removes the node in this container or on this host from its cluster:
#   docker compose exec cofre4 cofre-leave
set -eu
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
# shellcheck source=deploy/init/defaults.sh
. "$library/defaults.sh"
# shellcheck source=deploy/init/client.sh
. "$library/client.sh"
client_connect_to_service
exec cofrectl host leave "$@"
