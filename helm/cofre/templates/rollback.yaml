{{- include "cofre.settle" . -}}
{{- /* A hook that cannot start blocks the release, so only these revisions have one: three pods
that remain keep their quorum, and let the others leave, even if one of them is down. */ -}}
{{- if and (include "cofre.holdsReplicas" .) (lt (include "cofre.heldReplicas" . | int) 3) }}
{{- $hook := dict "helm.sh/hook" "pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $flags := list (print "--shrink-to=" (include "cofre.heldReplicas" .)) }}
{{- /* The revision from which Helm rolls back may have no reconciler. */}}
{{- include "cofre.reconcilerAccount" (list . "rollback" (merge (dict "helm.sh/hook-weight" "-1") $hook)) }}
---
# A rollback applies the number of replicas that was stored with this revision, so the surplus
# members must have left by then.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "cofre.name" . }}-rollback
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . (merge (dict "helm.sh/hook-output-log-policy" "hook-failed") $hook)) }}
spec:
  {{- include "cofre.jobLimits" (list . 0) | nindent 2 }}
  # Helm does not uninstall a failed hook.
  ttlSecondsAfterFinished: 86400
  template:
    {{- include "cofre.reconcilerPod" (dict "context" . "name" "rollback" "flags" $flags) | nindent 4 }}
{{- end }}
