{{- include "cofre.settle" . -}}
{{- $name := include "cofre.name" . }}
{{- /* After a failed install, "helm upgrade --install" is an upgrade of a release without pods. */}}
{{- if and (include "cofre.isRestoredByJob" .) (not (include "cofre.hasStarted" .)) }}
{{- $job := include "cofre.cronJobName" (list $name "restore") }}
{{- $claim := printf "data-%s-0" $name }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
# The claim that the StatefulSet would create for its first pod. Without a delete policy Helm
# would delete a claim of this name first.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- merge dict (.Values.persistence.labels | default dict) (include "cofre.selector" . | fromYaml) | toYaml | nindent 4 }}
  {{- include "cofre.annotations" (list . (merge (dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "hook-failed") (.Values.persistence.annotations | default dict))) }}
spec:
  {{- include "cofre.dataClaim" (list . "") | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . (dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed")) }}
spec:
  {{- include "cofre.jobLimits" (list $ 1) | nindent 2 }}
  template:
    metadata: {{- include "cofre.jobMetadata" (list . "restore" dict dict) | nindent 6 }}
    spec:
      {{- with include "cofre.imagePullSecrets" . }}{{ . | trim | nindent 6 }}{{ end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      restartPolicy: Never
      {{- with include "cofre.podSecurityContext" . }}
      securityContext: {{- . | nindent 8 }}
      {{- end }}
      {{- /* The volume must be created where the first pod can run. */}}
      {{- range $key := list "nodeSelector" "tolerations" "affinity" }}
      {{- with get $.Values $key }}
      {{ dict $key . | toYaml | nindent 6 | trim }}
      {{- end }}
      {{- end }}
      containers:
        - name: restore
          image: {{ include "cofre.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/local/lib/cofre/restore.sh, --data-dir=/var/lib/cofre/data]
          env:
            - name: COFRE_RESTORE_ONLY
              value: "true"
            - name: ETCD_NAME
              value: {{ $name }}-0
            - name: ETCD_INITIAL_ADVERTISE_PEER_URLS
              value: {{ include "cofre.scheme" .Values.auth.peer }}://{{ $name }}-0.{{ include "cofre.domain" . }}:2380
            - name: ETCD_INITIAL_CLUSTER_TOKEN
              value: {{ .Values.clusterToken | default (printf "%s/%s" .Release.Namespace .Release.Name) | toString | quote }}
            {{- include "cofre.restoreEnvironment" . | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- with include "cofre.containerSecurityContext" . }}
          securityContext: {{- . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/cofre }
            - { name: snapshot, mountPath: /snapshot, readOnly: true }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: {{ $claim }} }
        - name: snapshot
          persistentVolumeClaim: { claimName: {{ toYaml .Values.startFromSnapshot.existingClaim }}, readOnly: true }
---
# Helm does not uninstall hooks, and the pod of a failed job would block the deletion of its claims.
# This job has the same name, so Helm deletes the failed one first. It completes without a pod.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . (dict "helm.sh/hook" "post-delete" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed")) }}
spec:
  completions: 0
  template:
    spec:
      restartPolicy: Never
      {{- with include "cofre.podSecurityContext" . }}
      securityContext: {{- . | nindent 8 }}
      {{- end }}
      containers:
        - name: unused
          image: {{ include "cofre.image" . }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- with include "cofre.containerSecurityContext" . }}
          securityContext: {{- . | nindent 12 }}
          {{- end }}
{{- end }}
