# Defaults of the Bitnami etcd chart that differ from this chart's. In a copy of its values file,
# they were not chosen deliberately, so they are treated as unset.
initialClusterToken: etcd-cluster-k8s
image.registry: docker.io
image.repository: bitnami/etcd
containerPorts: { client: 2379, peer: 2380, metrics: 9090 }
resourcesPreset: micro
livenessProbe: { enabled: true, initialDelaySeconds: 60, periodSeconds: 30, timeoutSeconds: 5, successThreshold: 1, failureThreshold: 5 }
readinessProbe: { enabled: true, initialDelaySeconds: 60, periodSeconds: 10, timeoutSeconds: 5, successThreshold: 1, failureThreshold: 5 }
startupProbe: { enabled: false, initialDelaySeconds: 0, periodSeconds: 10, timeoutSeconds: 5, successThreshold: 1, failureThreshold: 60 }
auth.token: { enabled: true, type: jwt, signMethod: RS256, ttl: 10m, privateKey: { existingSecret: "", filename: jwt-token.pem } }
service.ports.metrics: 9090
service.externalTrafficPolicy: Cluster
metrics.podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "{{ .Values.metrics.useSeparateEndpoint | ternary .Values.containerPorts.metrics .Values.containerPorts.client }}"
pdb.minAvailable: 51%
