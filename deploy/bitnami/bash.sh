#!/bin/sh
# The image's /bin/bash, for commands and scripts that name it and use no more than busybox's
# shell has.
exec /bin/sh "$@"
