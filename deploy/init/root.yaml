# The --auth-file of the chart's pods.
users:
  root:
    password-env: ETCDCTL_PASSWORD
