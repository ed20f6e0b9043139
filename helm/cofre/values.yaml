# docs/chart.md has these values as a table, made by
# tests/lib/chart_values.sh: a comment is the text of the value below it.
# A switch without a value is off. Settings that depend on it are then an
# error, unless it is set to false.

## The cluster
# The number of pods: 1, 3, 5 or 7; empty: 3. Additional pods join
# automatically; with fewer, the last pods leave the cluster before they stop.
replicas:
# For two pods: storage that both reach, so that either may fail. `s3://BUCKET/NAME`
# with the credentials in `extraEnvVarsSecret`, `https://HOST:2379/KEY` of another
# cluster, or the path of a shared volume in `extraVolumeMounts`.
witness: ""
# Determines the IDs of the cluster and its members, by a hash; empty: the
# release's namespace and name.
clusterToken: ""
# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local
# Additional flags of each node, for example
# `["--quota-backend-bytes=8589934592"]`.
extraArgs: []
# Additional variables of each node, with `name` and `value` or `valueFrom`:
# `ETCD_*` variables set the node's flags.
extraEnvVars: []
# A ConfigMap whose entries become variables of each node.
extraEnvVarsCM: ""
# A secret whose entries become variables of each node.
extraEnvVarsSecret: ""
# `periodic` or `revision`: whether `autoCompactionRetention` is a time or a
# number of revisions; empty: `periodic`.
autoCompactionMode: ""
# How much history is kept: `24h`, or a number of revisions. Empty: no automatic
# compaction.
autoCompactionRetention: ""
# `debug`, `info`, `warn`, `error`, `panic` or `fatal`.
logLevel: info

## The image
image:
  # The registry, as a prefix of the repository.
  registry: ""
  # The image's name.
  repository: cofre
  # Empty: the chart's appVersion.
  tag: ""
  # `sha256:...`; used instead of the tag.
  digest: ""
  # `Always`, `IfNotPresent` or `Never`.
  pullPolicy: IfNotPresent
# Secrets for the registry, as `- name: SECRET`.
imagePullSecrets: []

## Users
auth:
  rbac:
    # Creates the user root and enables authentication, at the install or a
    # later upgrade. It never disables authentication.
    create: false
    # A secret with root's password, which the nodes need to repair their
    # cluster.
    existingSecret: ""
    # The password's key in that secret.
    existingSecretPasswordKey: etcd-root-password
    # The password itself, for tests only, because it is readable in the
    # release. Use `existingSecret` otherwise.
    rootPassword: ""
  token:
    # The token that a login returns: `simple`, a random one, or `jwt`, a signed
    # one.
    type: simple
    # Algorithm of signed tokens: `RS`, `PS` or `ES` with 256, 384 or 512, or
    # `EdDSA`.
    signMethod: RS256
    # The time for which a signed token is valid.
    ttl: 10m
    privateKey:
      # A secret with the key that signs; `jwt` needs it.
      existingSecret: ""
      # The key's file in that secret.
      filename: jwt-token.pem

## TLS
  client:
    # The client port uses TLS. Name a secret with the certificate, or set
    # `useAutoTLS`.
    secureTransport: false
    # Each node makes its own certificate, which encrypts the traffic and does
    # not authenticate the node.
    useAutoTLS: false
    # A secret with the certificate, its key and the CA.
    existingSecret: ""
    # Clients need a certificate that the CA in the secret has signed.
    enableAuthentication: false
    # The certificate's file in the secret.
    certFilename: cert.pem
    # The key's file in the secret.
    certKeyFilename: key.pem
    # The CA's file in the secret. Empty: `ca.crt` with `enableAuthentication`,
    # otherwise none.
    caFilename: ""
  peer:
    # The traffic between nodes uses TLS.
    secureTransport: false
    # Permits an upgrade that turns this TLS off.
    allowPlaintext: false
    # As for clients.
    useAutoTLS: false
    # As for clients; it may be the same secret.
    existingSecret: ""
    # Nodes need a certificate that the CA in the secret has signed.
    enableAuthentication: false
    # As for clients.
    certFilename: cert.pem
    # As for clients.
    certKeyFilename: key.pem
    # As for clients.
    caFilename: ""

## Volumes
persistence:
  # false: the data are deleted with the pod.
  enabled: true
  # The size of each node's volume.
  size: 8Gi
  # The storage class. Empty: the default class; `-`: none.
  storageClass: ""
  # The access modes of the volumes.
  accessModes: [ReadWriteOnce]
  # Annotations of the claims.
  annotations: {}
  # Labels of the claims.
  labels: {}
  # Selects existing volumes by their labels, with `matchLabels`.
  selector: {}
persistentVolumeClaimRetentionPolicy:
  # Enables the next two settings; false: Kubernetes keeps all volumes.
  enabled:
  # `Retain` or `Delete`, for pods that are scaled away: with `Delete`,
  # `kubectl scale --replicas=0` deletes all data.
  whenScaled: Retain
  # `Retain` or `Delete`, for an uninstalled release.
  whenDeleted: Retain

## Backups
backup:
  # A CronJob saves snapshots; the first one on a new volume is saved at once.
  enabled:
  # The times, as a cron schedule.
  schedule: "*/30 * * * *"
  # Instead of the CronJob, a Deployment also stores the changes between two
  # backups, so that the state of each second can be restored.
  follow: false
  # Time between two complete backups of that Deployment.
  every: 1h
  # The number of backups that are kept.
  keep: 48
  # Compresses each backup with zstd.
  compress: false
  # Encrypts backups and changes to these public keys, `age1...`.
  encryptTo: []
  # `s3://BUCKET/PREFIX`; empty: a volume.
  to: ""
  # For S3, a secret with `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and,
  # where needed, `AWS_REGION` and `AWS_ENDPOINT_URL`.
  existingSecret: ""
  # For S3 without a secret, a service account with a role, as in EKS.
  serviceAccountName: ""
  # An existing claim; empty: the chart makes one, which is kept when the
  # release is uninstalled.
  existingClaim: ""
  # The size of the claim that the chart makes.
  size: 8Gi
  # The storage class of that claim; empty: the default class.
  storageClass: ""
  # Requests and limits of the pods for backups and of the other jobs; empty: 50m
  # and 64Mi, with the limits of the nodes.
  resources: {}
startFromSnapshot:
  # A new cluster begins with a backup, or a snapshot of an etcd. Nodes that have
  # data ignore it.
  enabled:
  # The claim that has the backup.
  existingClaim: ""
  # The backup's path on the claim, or `s3://BUCKET/PREFIX`. If it is a folder,
  # its last state is used; empty: the claim's top folder.
  snapshotFilename: ""
  # Restores the state of this time, `2026-12-24T14:05:30Z`, if `backup.follow`
  # has stored the changes; empty: the last state.
  at: ""
  # For encrypted backups, a secret whose key `identity` has the private key.
  identitySecret: ""
  # For S3, a secret as for backups.
  existingSecret: ""
defrag:
  # A CronJob defragments the nodes one after the other, which frees disk space.
  enabled:
  cronjob:
    # The times, as a cron schedule.
    schedule: "0 0 * * *"

## Monitoring
metrics:
  # Annotates the pods, so that Prometheus finds them. The nodes serve metrics
  # without it, too.
  enabled: false
  # Serves health and metrics on port 2381 without TLS. With TLS for clients
  # this is always enabled.
  useSeparateEndpoint: false
  serviceMonitor:
    # A ServiceMonitor for the Prometheus operator.
    enabled:
    # The namespace of this object; empty: that of the release.
    namespace: ""
    # Time between two reads of the metrics.
    interval: 30s
    # Timeout of a read; empty: the default of Prometheus.
    scrapeTimeout: ""
    # Labels by which the operator selects this object.
    additionalLabels: {}
    # Relabelings of Prometheus.
    relabelings: []
  prometheusRule:
    # A PrometheusRule with the alerts, for the Prometheus operator.
    enabled:
    # The namespace of this object; empty: that of the release.
    namespace: ""
    # Labels by which the operator selects this object.
    additionalLabels: {}
    # Additional alerts.
    rules: []
  dashboard:
    # A ConfigMap with a dashboard, for Grafana's sidecar.
    enabled:
    # The namespace of this object; empty: that of the release.
    namespace: ""
    # Labels by which the sidecar selects the ConfigMap.
    labels: { grafana_dashboard: "1" }

## Access
service:
  # `ClusterIP`, `NodePort` or `LoadBalancer`.
  type: ClusterIP
  # The port for clients.
  port: 2379
  nodePorts:
    # The clients' port on each machine, with `NodePort`; empty: Kubernetes
    # chooses.
    client: ""
  # Annotations of the clients' service.
  annotations: {}
  # The service's IP address; empty: Kubernetes assigns one; `None`: the
  # service's name resolves to the addresses of the pods.
  clusterIP: ""
  # External IP addresses at which the service is reachable, too.
  externalIPs: []
  # `Local`: machines forward external connections only to their own pods;
  # `Cluster`: to all pods.
  externalTrafficPolicy: ""
  # `ClientIP`: all connections of a client go to the same pod.
  sessionAffinity: ""
  # The timeout of the session affinity.
  sessionAffinityConfig: {}
  # Additional ports of that service, for sidecars.
  extraPorts: []
  # With `LoadBalancer`: its address.
  loadBalancerIP: ""
  # With `LoadBalancer`: its class.
  loadBalancerClass: ""
  # With `LoadBalancer`: the networks from which clients may connect.
  loadBalancerSourceRanges: []
  headless:
    # The name of the headless service, which gives the pods their DNS names;
    # empty: the release's name and `-peers`. Do not change it after the first
    # install.
    name: ""
    # Annotations of that service.
    annotations: {}
networkPolicy:
  # A NetworkPolicy that permits connections to the peer port only from other
  # nodes.
  enabled:
  # false: clients can connect only from pods with the label `NAME-client:
  # "true"`, where NAME is that of the StatefulSet, and from pods that the next
  # two settings select.
  allowExternal: true
  # Labels of namespaces whose pods are clients.
  ingressNSMatchLabels: {}
  # Labels that these pods need.
  ingressNSPodMatchLabels: {}
  # Additional ingress rules.
  extraIngress: []
  # false: the nodes can connect only to each other, to name servers, and to ports
  # 443 and 6443, where the API server and S3 are.
  allowExternalEgress: true
  # Additional egress rules, with `allowExternalEgress=false`.
  extraEgress: []
ingress:
  # An Ingress to the client port, for the console at `/ui/`. It needs users.
  enabled:
  # The host name of the Ingress.
  hostname: ""
  # The class of the Ingress; empty: the default class.
  ingressClassName: ""
  # Annotations of the Ingress.
  annotations: {}
  # A secret with the certificate for the host name.
  tlsSecret: ""
serviceAccount:
  # Creates a service account; false: the pods use the existing one with the
  # name `name`.
  create: true
  # The name of the service account. Empty: the release's name; with
  # `create=false` and no account of that name, the namespace's `default`.
  name: ""
  # Annotations of the service account.
  annotations: {}

## The pods
# Requests and limits of the containers.
resources: { requests: { cpu: 100m, memory: 128Mi } }
# Seconds in which a pod can transfer the leadership, leave the cluster if it is
# scaled away, and close its files.
terminationGracePeriodSeconds: 120
pdb:
  # A PodDisruptionBudget: a drain evicts one pod at a time.
  create: true
  # The number or percentage of pods that stay; replaces the next setting.
  minAvailable: ""
  # The number or percentage of pods that may be missing; empty: 1.
  maxUnavailable: ""
# Numbers that replace those of the chart's liveness probe, such as
# `timeoutSeconds: 20`.
livenessProbe: {}
# The same for the readiness probe.
readinessProbe: {}
# The same for the startup probe.
startupProbe: {}
# A liveness probe that replaces the chart's.
customLivenessProbe: {}
# A readiness probe that replaces the chart's.
customReadinessProbe: {}
# A startup probe that replaces the chart's.
customStartupProbe: {}
# The update strategy of the StatefulSet.
updateStrategy: { type: RollingUpdate }
# Annotations of the pods.
podAnnotations: {}
# Labels of the pods.
podLabels: {}
jobs:
  # Annotations of the pods for backups, restores, defragmentation, users and
  # `helm test`, such as `linkerd.io/inject: disabled`: a job with the proxy of a
  # service mesh may never end.
  podAnnotations: {}
  # Labels of these pods, such as `sidecar.istio.io/inject: "false"`.
  podLabels: {}
# Labels of all objects of the release.
commonLabels: {}
# Annotations of all objects of the release.
commonAnnotations: {}
# Runs the pods only on machines with these labels.
nodeSelector: {}
# Taints of machines that the pods tolerate.
tolerations: []
# `soft`: pods run on different machines where possible; `hard`: always; empty:
# Kubernetes decides.
podAntiAffinityPreset: soft
# Affinity rules, which replace the preset.
affinity: {}
# The topology spread constraints of the pods. Without a `labelSelector` they count
# the pods of the release.
topologySpreadConstraints: []
# The priority class of the pods.
priorityClassName: ""
# The pods' scheduler.
schedulerName: ""
# The runtime class of the pods.
runtimeClassName: ""
# Additional entries of `/etc/hosts`.
hostAliases: []
# User and groups of the pods. OpenShift selects them itself, see
# `global.compatibility.openshift.adaptSecurityContext`: `auto`, `force` or
# `disabled`.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# The security context of the containers.
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
# Additional volumes of the pods.
extraVolumes: []
# Mounts of these volumes in the node's container.
extraVolumeMounts: []
# Containers that run before the node.
initContainers: []
# Additional containers of the pods.
sidecars: []
# Additional objects of the release, as YAML or as texts with templates.
extraDeploy: []

## Names
# Replaces `cofre` in `RELEASE-cofre`, the name of the release's objects.
nameOverride: ""
# The name of all objects of the release; empty: derived from the release's
# name.
fullnameOverride: ""
# Not a setting: it rises with each chart that has new values, so that
# `helm upgrade --reuse-values` can add them.
valuesRevision: 1
