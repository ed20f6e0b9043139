# The package for Fedora, RHEL, SUSE and distributions based on them. deploy/release/package.sh
# runs rpmbuild with the files in %%{tree}, which need no library of the system.
Name: cofre
Version: %{version}
Release: 1
Summary: Replicated store for a distributed system's most critical data
License: Apache-2.0 AND GPL-2.0-only
Requires: systemd
AutoReqProv: no

%description
cofre speaks etcd's v3 API to unmodified clients, replicates by Raft and stores in
LMDB. The service forms a cluster out of the hosts in /etc/default/cofre, and takes a
host back in whose disk was lost.

%install
cp -a %{tree}/. %{buildroot}

%post
systemd-sysusers cofre.conf
systemd-tmpfiles --create cofre.conf
[ ! -d /run/systemd/system ] || systemctl daemon-reload

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl --no-reload disable --now cofre-backup cofre
fi

%postun
# After an upgrade a node that runs, or waits for other hosts, is restarted. The upgrade
# does not wait for the node, because it serves only with a majority. The data stay in
# /var/lib/cofre, also after a removal.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl --no-block try-restart cofre-backup || true
    case $1,$(systemctl is-active cofre || true) in
    0,*) ;;
    *,active | *,activating) systemctl --no-block restart cofre ;;
    esac
fi

%files
/usr/bin/*
/usr/lib/cofre
/usr/lib/systemd/system/cofre.service
/usr/lib/systemd/system/cofre-backup.service
/usr/lib/sysusers.d/cofre.conf
/usr/lib/tmpfiles.d/cofre.conf
/usr/share/doc/cofre
/usr/share/man/man*/*
/usr/share/bash-completion/completions/cofrectl
/usr/share/zsh/site-functions/_cofrectl
/usr/share/fish/vendor_completions.d/cofrectl.fish
%config(noreplace) %attr(600, root, root) /etc/default/cofre
