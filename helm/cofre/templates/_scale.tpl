{{/* Rejects a scale-down if the remaining pods might not have a quorum. It assumes that the
pods that are not ready are among those that remain. "helm template" cannot see the cluster,
so it checks nothing. The cluster checks each removal again, and cofre-stop waits for that.
The quorum does not depend on standbys. */}}
{{- define "cofre.checkScale" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cofre.name" .) -}}
{{- if and $set (not .Values.standbyOf) -}}
{{- $now := int $set.spec.replicas -}}
{{- $wanted := int .Values.replicas -}}
{{- $ready := int ($set.status.readyReplicas | default 0) -}}
{{- $staying := sub $ready (sub $now $wanted) | int -}}
{{- if and (lt $wanted $now) (le (mul 2 $staying) $wanted) -}}
{{- fail (printf "replicas=%d could cause a loss of quorum: only %d of %d pods are ready. Wait until all pods are ready, or find out why they are not" $wanted $ready $now) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A container that ignores SIGTERM would delay every restart by this time, so the default
applies only to pods without containers of the user, and only where cofre.checkScale cannot run. */}}
{{- define "cofre.scaleDownWaitSeconds" -}}
{{- if not (has .Values.scaleDownWaitSeconds (list nil "")) -}}
{{- int64 .Values.scaleDownWaitSeconds -}}
{{- else if or .Values.sidecars .Values.initContainers (include "cofre.seesCluster" .) -}}
0
{{- else -}}
3600
{{- end -}}
{{- end -}}
