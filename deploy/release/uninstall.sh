#!/bin/bash
# Removes the files of `make install`. It needs no build, and keeps directories that other
# software may share.
#   deploy/release/uninstall.sh PREFIX LIBDIR PYTHON_DIR
set -euo pipefail

usage='usage: deploy/release/uninstall.sh PREFIX LIBDIR PYTHON_DIR'
prefix=${1?$usage} libdir=${2:?$usage} python=${3:?$usage}

rm -f "$prefix"/bin/cofre{,ctl,-start,-leave,-recover,-certificates} \
    "$prefix"/lib/cofre/{busybox,*.sh} \
    "$prefix"/include/cofre{,_bindings,_inside,_recipes}.h \
    "$prefix"/share/doc/cofre/copyright \
    "$prefix"/share/man/{man1/cofrectl.1,man3/cofre{,_*}.3,man8/cofre{,-start}.8}.gz \
    "$prefix"/share/bash-completion/completions/cofrectl \
    "$prefix"/share/zsh/site-functions/_cofrectl \
    "$prefix"/share/fish/vendor_completions.d/cofrectl.fish \
    "$libdir"/{libcofre.{a,so,so.0},pkgconfig/cofre.pc} \
    "$python"/cofre/{*.py,py.typed,__pycache__/*.pyc}
# No directory is removed recursively: with PREFIX=/var, lib/cofre also holds the data.
for directory in "$prefix"/{lib,share/doc}/cofre "$python"/cofre{/__pycache__,}; do
    [[ ! -d $directory ]] || rmdir --ignore-fail-on-non-empty "$directory"
done
