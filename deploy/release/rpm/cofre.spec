# The package for Fedora, RHEL, SUSE and distributions based on them. deploy/release/package.sh
# runs rpmbuild with the files in %%{tree}, which need no system libraries.
Name: cofre
Version: %{version}
Release: 1
Summary: Distributed key-value store compatible with etcd
License: Apache-2.0 AND GPL-2.0-only AND LGPL-2.1-or-later
Requires: systemd
AutoReqProv: no

%description
cofre implements the etcd v3 API, so etcd clients work with it unchanged. It
replicates data with Raft and stores it in LMDB. The service bootstraps a
cluster from the hosts listed in /etc/default/cofre, and automatically adds a
host back if it loses its disk.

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
# After an upgrade, restart the node if it is running or waiting for other hosts. The upgrade does
# not wait for the new process, because it cannot serve without a quorum. The data in /var/lib/cofre is
# kept even after the package is removed.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl --no-block try-restart cofre-backup || true
    case $1,$(systemctl is-active cofre || true) in
    0,*) ;;
    *,active | *,activating)
        old=$(systemctl show -p MainPID cofre)
        systemctl --no-block restart cofre
        # `member ok-to-stop` would count the old process as healthy.
        for _ in $(seq 600); do
            [ "$old" != MainPID=0 ] && [ "$(systemctl show -p MainPID cofre)" = "$old" ] || break
            sleep 0.2
        done
        ;;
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
