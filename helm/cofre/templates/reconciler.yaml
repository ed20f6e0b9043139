{{- include "cofre.settle" . -}}
{{- if include "cofre.hasReconciler" . }}
{{- $port := 2383 }}
{{- $flags := list (print "--release=" (include "cofre.releaseChecksum" .)) (print "--ready-port=" $port) }}
{{- if include "cofre.deletesClaims" . }}{{ $flags = append $flags "--delete-claims" }}{{ end }}
{{- include "cofre.reconcilerAccount" (list . "reconciler" dict) }}
---
# Its pod is ready when all nodes are ready and up to date. Until then, the previous one keeps
# running, in case the new values do not work.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "cofre.reconcilerName" . | toYaml }}
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
spec:
  replicas: 1
  revisionHistoryLimit: 1
  # This covers the restarts of all nodes.
  progressDeadlineSeconds: 3600
  selector:
    matchLabels:
      cofre-reconciler: {{ include "cofre.name" . | toYaml }}
  template:
    {{- include "cofre.reconcilerPod" (dict "context" . "name" "reconciler" "flags" $flags "readyPort" $port "restartPolicy" "Always") | nindent 4 }}
{{- end }}
