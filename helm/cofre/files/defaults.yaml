# values.yaml without its comments, made by tests/lib/chart_values.sh.
replicas:
reconciler:
  enabled: true
admissionPolicy:
  enabled: false
witness: ""
standbyOf: []
clusterToken: ""
clusterDomain: cluster.local
extraArgs: []
extraEnvVars: []
extraEnvVarsCM: ""
extraEnvVarsSecret: ""
autoCompactionMode: ""
autoCompactionRetention: ""
logLevel: info
image:
  registry: ""
  repository: cofre
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
auth:
  rbac:
    create: false
    memberCertAuth: false
    existingSecret: ""
    existingSecretPasswordKey: etcd-root-password
    rootPassword: ""
    usersSecret: ""
  token:
    type: simple
    signMethod: RS256
    ttl: 10m
    privateKey:
      existingSecret: ""
      filename: jwt-token.pem
  client:
    secureTransport: false
    useAutoTLS: false
    existingSecret: ""
    enableAuthentication: false
    certFilename: cert.pem
    certKeyFilename: key.pem
    caFilename: ""
    crlFilename: ""
  peer:
    secureTransport: false
    allowPlaintext: false
    allowedHostname: ""
    useAutoTLS: false
    existingSecret: ""
    enableAuthentication: false
    certFilename: cert.pem
    certKeyFilename: key.pem
    caFilename: ""
persistence:
  enabled: true
  size: 8Gi
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}
  labels: {}
  selector: {}
persistentVolumeClaimRetentionPolicy:
  enabled:
  whenScaled: Retain
  whenDeleted: Retain
backup:
  enabled:
  schedule: "*/30 * * * *"
  follow: false
  every: 1h
  keep: 48
  compress: false
  encryptTo: []
  to: ""
  existingSecret: ""
  serviceAccountName: ""
  existingClaim: ""
  size: 8Gi
  storageClass: ""
  resources: {}
startFromSnapshot:
  enabled:
  existingClaim: ""
  snapshotFilename: ""
  at: ""
  identitySecret: ""
  existingSecret: ""
s3:
  caSecret: ""
  caFilename: ca.crt
defrag:
  enabled:
  cronjob:
    schedule: "0 0 * * *"
metrics:
  enabled: false
  useSeparateEndpoint: false
  serviceMonitor:
    enabled:
    namespace: ""
    interval: 30s
    scrapeTimeout: ""
    additionalLabels: {}
    relabelings: []
    metricRelabelings: []
  prometheusRule:
    enabled:
    namespace: ""
    additionalLabels: {}
    rules: []
  dashboard:
    enabled:
    namespace: ""
    labels: { grafana_dashboard: "1" }
service:
  type: ClusterIP
  port: 2379
  nodePorts:
    client: ""
  annotations: {}
  labels: {}
  ipFamilyPolicy: ""
  ipFamilies: []
  clusterIP: ""
  externalIPs: []
  externalTrafficPolicy: ""
  sessionAffinity: ""
  sessionAffinityConfig: {}
  extraPorts: []
  loadBalancerIP: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  headless:
    name: ""
    annotations: {}
    labels: {}
networkPolicy:
  enabled:
  allowExternal: true
  ingressNSMatchLabels: {}
  ingressNSPodMatchLabels: {}
  extraIngress: []
  allowExternalEgress: true
  extraEgress: []
ingress:
  enabled:
  hostname: ""
  ingressClassName: ""
  annotations: {}
  tlsSecret: ""
serviceAccount:
  create: true
  name: ""
  annotations: {}
resources: { requests: { cpu: 100m, memory: 128Mi } }
terminationGracePeriodSeconds: 120
scaleDownWaitSeconds: ""
pdb:
  create: true
  minAvailable: ""
  maxUnavailable: ""
livenessProbe: {}
readinessProbe: {}
startupProbe: {}
customLivenessProbe: {}
customReadinessProbe: {}
customStartupProbe: {}
updateStrategy: { type: RollingUpdate }
podAnnotations: {}
podLabels: {}
jobs:
  activeDeadlineSeconds: 7200
  podAnnotations: {}
  podLabels: {}
commonLabels: {}
commonAnnotations: {}
nodeSelector: {}
tolerations: []
podAntiAffinityPreset: soft
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
schedulerName: ""
runtimeClassName: ""
hostAliases: []
hostNetwork: false
dnsPolicy: ""
dnsConfig: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []
extraDeploy: []
nameOverride: ""
fullnameOverride: ""
valuesRevision: 7
