{{- include "cofre.settle" . }}
{{- $name := include "cofre.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- include "cofre.checkPlaintext" (list . $set) }}
{{- $annotations := include "cofre.reconcilerAnnotations" . | fromYaml }}
{{- if include "cofre.isRestoredByJob" . }}{{ $_ := set $annotations "cofre/restored-by-job" "true" }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . $annotations) }}
spec:
  replicas: {{ include "cofre.heldReplicas" . }}
  serviceName: {{ include "cofre.peersService" . | toYaml }}
  # Start all pods together: after a full shutdown, no node becomes ready without the others.
  podManagementPolicy: Parallel
  updateStrategy: {{- include "cofre.updateStrategy" . | nindent 4 }}
  {{- with .Values.persistentVolumeClaimRetentionPolicy }}
  {{- if .enabled }}
  # Kubernetes would delete the claim of a pod that is still a member. The reconciler does not.
  persistentVolumeClaimRetentionPolicy: {{- set (omit . "enabled") "whenScaled" "Retain" | toYaml | nindent 4 }}
  {{- end }}
  {{- end }}
  selector:
    matchLabels: {{- include "cofre.selector" . | nindent 6 }}
  template: {{- include "cofre.pod" . | nindent 4 }}
  {{- with .Values.persistence }}
  {{- if .enabled }}
  {{- /* Here and in other lists that are compared as a whole, the defaults of the API server are
  written out, because Argo CD and Flux would report them as drift. */}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- merge dict (.labels | default dict) (include "cofre.selector" $ | fromYaml) | toYaml | nindent 10 }}
        {{- with .annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        {{- $claims := dig "spec" "volumeClaimTemplates" list $set }}
        {{- include "cofre.dataClaim" (list $ (get (first $claims | default dict) "spec")) | nindent 8 }}
  {{- end }}
  {{- end }}
