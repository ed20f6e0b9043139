# shellcheck shell=sh
# The output of `cofre-start --help`; sourced by start.sh.
cat <<'HELP'
cofre-start starts a node in a cofre cluster that bootstraps and repairs itself.
It checks for existing data, contacts the other nodes, and then runs the node.

Usage:

  cofre-start [cofre flags]
    Start a node.

  cofre-start -h | --help
    Show this help.

Variables that define the cluster (set one of them):

  COFRE_HOSTS='192.0.2.1,192.0.2.2,192.0.2.3'
    addresses or host names, the same list on every host; use localhost for a local single-node cluster
  HostIP='192.0.2.1'
    the address of this host; on its own, it creates a single-node cluster
  ETCD_DISCOVERY_SRV='example.com'
    the domain whose SRV records list the hosts
  ETCD_INITIAL_CLUSTER='n1=http://192.0.2.1:2380'
    an explicit list of all nodes; also set ETCD_NAME and the URLs of this node

Other variables:

  COFRE_RESTORE=''
    a backup to bootstrap a new cluster from: a file, a directory, or s3://BUCKET/PREFIX;
    append @2026-12-24T14:05:30Z to a directory or prefix to restore to that point in time
  COFRE_RESTORE_IDENTITY=''
    for encrypted backups: the private key, or a file that contains it
  COFRE_STANDBY_OF=''
    the hosts at the main site, in the form of COFRE_HOSTS; this host joins their cluster as a
    read-only standby, and the variables above describe its own site
  COFRE_WITNESS=''
    shared storage for a two-host cluster: a directory on a NAS, s3://BUCKET/NAME, or
    https://HOST:2379/KEY in another cluster; lets writes continue when one host fails
  ETCDCTL_USER=''
    root:PASSWORD, which a node needs to join a cluster that has authentication enabled

Every cofre flag can also be set as a variable. On systemd hosts, put these settings in /etc/default/cofre.
cofre-start, cofre-leave and cofre-recover also read that file when you run them manually.
HELP
