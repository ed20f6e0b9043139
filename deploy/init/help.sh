# shellcheck shell=sh
# The output of `cofre-start --help`; sourced by start.sh.
cat <<'HELP'
cofre-start starts a node of a cofre cluster that forms and mends itself.
It looks for data of this node, asks the other nodes, and then becomes the node.

Usage:

  cofre-start [flags of cofre]
    Start a node.

  cofre-start -h | --help
    Show this text.

Variables that say which hosts the cluster has; one is enough:

  COFRE_HOSTS='192.0.2.1,192.0.2.2,192.0.2.3'
    addresses or names, the same list on every host; localhost: a cluster of one, for this machine
  HostIP='192.0.2.1'
    this host's address; alone: a cluster of one
  ETCD_DISCOVERY_SRV='example.com'
    the domain whose SRV records name the hosts
  ETCD_INITIAL_CLUSTER='n1=http://192.0.2.1:2380'
    every node by hand; ETCD_NAME and the URLs of this one as well

Further variables:

  COFRE_RESTORE=''
    a backup that a new cluster begins with: a file, a folder, or s3://BUCKET/PREFIX;
    with @2026-12-24T14:05:30Z behind a folder or prefix, the state of that time
  COFRE_RESTORE_IDENTITY=''
    for encrypted backups: the private key, or a file that has it
  COFRE_WITNESS=''
    storage that both hosts of a pair reach: a folder on a NAS, s3://BUCKET/NAME, or
    https://HOST:2379/KEY of another cluster; writes then continue when one host fails
  ETCDCTL_USER=''
    root:PASSWORD, which a node needs for joining a cluster with users

Each flag of cofre is a variable as well. On hosts with systemd these settings are in /etc/default/cofre,
which cofre-start, cofre-leave and cofre-recover also read when they are run by hand.
HELP
