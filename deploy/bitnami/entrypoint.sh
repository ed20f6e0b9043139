#!/bin/sh
# Runs its arguments, as the entry point of Bitnami's image does. It is also its setup.sh,
# which has nothing to do, because cofre-run prepares the node.
exec "$@"
