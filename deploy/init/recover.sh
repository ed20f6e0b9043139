#!/bin/sh
# Recovers the node in this container or on this host after quorum is permanently lost:
#   cofre-recover [--join] [--yes]
set -eu
library=${COFRE_LIBRARY:-/usr/local/lib/cofre}
# shellcheck source=deploy/init/defaults.sh
. "$library/defaults.sh"
# shellcheck source=deploy/init/client.sh
. "$library/client.sh"
client_connect_to_service
exec cofrectl host recover "$@"
