{{- include "cofre.settle" . -}}
{{- if include "cofre.hasReconciler" . }}
{{- $name := include "cofre.reconcilerName" . }}
{{- $file := "/tmp/ready" }}
{{- $flags := list (print "--release=" (include "cofre.releaseChecksum" .)) (print "--ready-file=" $file) }}
{{- if include "cofre.deletesClaims" . }}{{ $flags = append $flags "--delete-claims" }}{{ end }}
{{- $pod := include "cofre.reconcilerPod" (dict "context" . "name" "reconciler" "flags" $flags "readyFile" $file "restartPolicy" "Always") | fromYaml }}
{{- $_ := set $pod.metadata.labels "cofre-reconciler" (include "cofre.name" .) }}
# Its pod is ready when all nodes are ready and up to date. Until then, the previous one keeps
# running, in case the new values do not work.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
spec:
  replicas: 1
  revisionHistoryLimit: 1
  selector:
    matchLabels:
      cofre-reconciler: {{ include "cofre.name" . | toYaml }}
  template: {{- toYaml $pod | nindent 4 }}
{{- if include "cofre.holdsReplicas" . }}
---
# A rollback applies the number of replicas that was stored with this revision, so the surplus
# members must have left by then.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "cofre.name" . }}-rollback
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . (dict "helm.sh/hook" "pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed")) }}
spec:
  {{- include "cofre.jobLimits" (list . 0) | nindent 2 }}
  # Helm does not uninstall a failed hook.
  ttlSecondsAfterFinished: 86400
  template:
    {{- include "cofre.reconcilerPod" (dict "context" . "name" "rollback" "flags" (list (print "--shrink-to=" (include "cofre.heldReplicas" .)))) | nindent 4 }}
{{- end }}
{{- end }}
