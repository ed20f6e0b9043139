#!/bin/sh
# Installed as /bin/bash in the image, for commands and scripts that call bash but use only features
# of the BusyBox shell.
exec /bin/sh "$@"
