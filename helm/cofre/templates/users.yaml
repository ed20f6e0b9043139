{{- include "cofre.settle" . -}}
{{- with .Values.auth.rbac }}
{{- if .create }}
{{- if .rootPassword }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cofre.passwordSecret" $ | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
type: Opaque
data:
  {{ toYaml .existingSecretPasswordKey }}: {{ .rootPassword | toString | b64enc | quote }}
---
{{- end }}
{{- /* With memberCertAuth, the password may be outdated. A standby cannot change users, and must
be upgradable while the main site is down. */}}
{{- if not (or .memberCertAuth $.Values.standbyOf) }}
# The pods enable authentication before they serve clients. This Job makes Helm wait for
# that, and fail if root has a different password.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "cofre.name" $ }}-users
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ (dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) }}
spec:
  {{- include "cofre.jobLimits" (list $ 3) | nindent 2 }}
  template:
    {{- include "cofre.clientPod" (dict "context" $ "name" "users" "command" (compact (list "cofre-users" (and .usersSecret "--check")))) | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
