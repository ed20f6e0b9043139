#!/bin/sh
# Runs its arguments, like the entrypoint of the Bitnami image. It also serves as setup.sh, which
# has nothing to do because cofre-run prepares the node.
exec "$@"
