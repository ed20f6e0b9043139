{{- include "cofre.settle" . -}}
# The node list is kept out of the pod template, so that scaling does not restart any pods.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cofre.name" . | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
data:
  initial-cluster: {{ include "cofre.initialCluster" . }}
