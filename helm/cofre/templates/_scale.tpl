{{/* Non-empty if the release has a reconciler. Images before version 0.8 do not contain one. */}}
{{- define "cofre.hasReconciler" -}}
{{- $isOld := and (not .Values.image.digest) (regexMatch "^v?0\\.[0-7]\\." (toString .Values.image.tag)) -}}
{{- if and (dig "enabled" true (.Values.reconciler | default dict)) (not $isOld) }}yes{{ end -}}
{{- end -}}

{{/* Non-empty if the chart never lowers the StatefulSet's replicas itself. */}}
{{- define "cofre.holdsReplicas" -}}
{{- if and (include "cofre.hasReconciler" .) (include "cofre.seesCluster" .) }}yes{{ end -}}
{{- end -}}

{{/* The replicas of the StatefulSet. The reconciler lowers them as the members leave. */}}
{{- define "cofre.heldReplicas" -}}
{{- $set := dict -}}
{{- if include "cofre.holdsReplicas" . -}}
{{- $set = lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cofre.name" .) -}}
{{- end -}}
{{- max (dig "spec" "replicas" 0 $set) .Values.replicas -}}
{{- end -}}

{{/* Identifies what the reconciler has to bring about. */}}
{{- define "cofre.releaseChecksum" -}}
{{- print .Values.replicas (include "cofre.pod" .) | sha256sum | trunc 16 -}}
{{- end -}}

{{/* The StatefulSet's annotations for the reconciler, which reconciler.h describes. */}}
{{- define "cofre.reconcilerAnnotations" -}}
{{- if include "cofre.hasReconciler" . -}}
{{- $held := include "cofre.heldReplicas" . | int -}}
{{- $wanted := int .Values.replicas -}}
cofre/release: {{ include "cofre.releaseChecksum" . | quote }}
cofre/scale-down: {{ ternary (printf "%d:%d" $held $wanted) "" (gt $held $wanted) | quote }}
cofre/replacing: ""
{{- end -}}
{{- end -}}

{{/* The partition leaves all restarts to the reconciler. With OnDelete or a partition of their
own, users control the restarts. */}}
{{- define "cofre.updateStrategy" -}}
{{- $given := .Values.updateStrategy | default dict -}}
{{- $rolling := $given.rollingUpdate | default dict -}}
{{- if and (include "cofre.hasReconciler" .) (ne (toString $given.type) "OnDelete") (not $rolling.partition) -}}
{{- dict "type" "RollingUpdate" "rollingUpdate" (dict "partition" 1000) | toYaml -}}
{{- else -}}
{{- toYaml .Values.updateStrategy -}}
{{- end -}}
{{- end -}}

{{- define "cofre.deletesClaims" -}}
{{- with .Values.persistentVolumeClaimRetentionPolicy -}}
{{- if and .enabled (eq (toString .whenScaled) "Delete") }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* A container that ignores SIGTERM would delay every restart by this time, so the default
applies only to pods without containers of the user. Pods that Helm creates need it too,
because they cannot know which tool will scale them down. */}}
{{- define "cofre.scaleDownWaitSeconds" -}}
{{- if not (has .Values.scaleDownWaitSeconds (list nil "")) -}}
{{- int64 .Values.scaleDownWaitSeconds -}}
{{- else if or .Values.sidecars .Values.initContainers -}}
0
{{- else -}}
3600
{{- end -}}
{{- end -}}
