{{- include "cofre.settle" . -}}
{{- if .Values.pdb.create }}
# minAvailable is not the default, because a single-node cluster would then block every drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "cofre.name" . | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
spec:
  {{- if .Values.pdb.minAvailable }}
  minAvailable: {{ .Values.pdb.minAvailable }}
  {{- else }}
  maxUnavailable: {{ .Values.pdb.maxUnavailable | default 1 }}
  {{- end }}
  {{- if semverCompare ">=1.27-0" .Capabilities.KubeVersion.Version }}
  # Lets a drain evict a single node that is not ready.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    # A pod with two budgets could never be evicted.
    matchLabels: {{- include "cofre.ownSelector" . | nindent 6 }}
{{- end }}
