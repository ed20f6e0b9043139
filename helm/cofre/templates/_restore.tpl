{{/* The variables that name the backup and its private key. */}}
{{- define "cofre.restoreEnvironment" -}}
{{- with .Values.startFromSnapshot -}}
- name: COFRE_RESTORE
  value: {{ ternary "" "/snapshot/" (hasPrefix "s3://" .snapshotFilename) }}{{ .snapshotFilename }}{{ with .at }}@{{ . }}{{ end }}
{{- with .identitySecret }}
# Optional, so that the secret can be deleted after the restore.
- name: COFRE_RESTORE_IDENTITY
  valueFrom:
    secretKeyRef: { name: {{ toYaml . }}, key: identity, optional: true }
{{- end }}
{{- end -}}
{{- end -}}

{{/* "true" if a job restores the backup into the volume of the first pod, and no pod mounts the
backup's claim. This applies when only one machine can mount the claim, in a new release
whose other pods have no volumes, since those may have newer data. It needs `lookup`, so
"helm template" never chooses it. The StatefulSet records the choice for upgrades. */}}
{{- define "cofre.isRestoredByJob" -}}
{{- $start := .Values.startFromSnapshot -}}
{{- $name := include "cofre.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if $set -}}
{{- dig "metadata" "annotations" "cofre/restored-by-job" "" $set -}}
{{- else if and $start.enabled $start.existingClaim .Values.persistence.enabled -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace $start.existingClaim -}}
{{- $modes := dig "spec" "accessModes" (list "ReadWriteMany") $claim -}}
{{- $isChosen := not (or (has "ReadWriteMany" $modes) (has "ReadOnlyMany" $modes)) -}}
{{- range untilStep 1 (int (max 9 .Values.replicas)) 1 -}}
{{- if and $isChosen (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .)) -}}
{{- $isChosen = false -}}
{{- end -}}
{{- end -}}
{{- /* The job has no volume for a separate WAL. */ -}}
{{- if and $isChosen (not (regexMatch "wal-dir|WAL_DIR" (toJson (list .Values.extraArgs .Values.extraEnvVars)))) -}}
true
{{- end -}}
{{- end -}}
{{- end -}}

{{/* "true" if the release has a StatefulSet, or the first pod of one that was deleted with
--cascade=orphan. */}}
{{- define "cofre.hasStarted" -}}
{{- $name := include "cofre.name" . -}}
{{- if or (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) (lookup "v1" "Pod" .Release.Namespace (printf "%s-0" $name)) -}}
true
{{- end -}}
{{- end -}}

{{/* The specification of a pod's claim. Takes a list: the context and the existing one. */}}
{{- define "cofre.dataClaim" -}}
{{- $ := index . 0 -}}
{{- $existing := index . 1 -}}
{{- with $.Values.persistence -}}
accessModes: {{- toYaml .accessModes | nindent 2 }}
{{- with include "cofre.storageClass" (list $ .storageClass $existing) }}{{ . | trim | nindent 0 }}{{ end }}
{{- with .selector }}
selector: {{- toYaml . | nindent 2 }}
{{- end }}
volumeMode: Filesystem
resources:
  requests:
    storage: {{ .size }}
{{- end -}}
{{- end -}}
