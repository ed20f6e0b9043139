#!/bin/sh
# Prints the files that cofrectl installs or runs on hosts as C strings: cofre.env becomes production_cofre_env.
set -eu
for file; do
    echo "static const char production_$(basename "$file" | tr . _)[] ="
    sed 's/[\\"?]/\\&/g; s/.*/    "&\\n"/' "$file"
    echo ';'
done
