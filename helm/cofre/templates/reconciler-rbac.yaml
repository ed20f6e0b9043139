{{- include "cofre.settle" . -}}
{{- if include "cofre.hasReconciler" . }}
{{- $set := include "cofre.name" . }}
{{- $name := include "cofre.reconcilerName" . }}
{{- $pods := list }}
{{- $claims := list }}
{{- /* As many as SET_PODS_MAX, because "kubectl scale" does not change the Role. */}}
{{- range until 16 }}
{{- $pods = append $pods (printf "%s-%d" $set .) }}
{{- $claims = append $claims (printf "data-%s-%d" $set .) }}
{{- end }}
# The nodes' account may be shared with other pods, which must not get these rights.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{ list $set | toJson }}
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: {{ list $set | toJson }}
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ toJson $pods }}
    verbs: [get, delete]
  {{- if include "cofre.deletesClaims" . }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: {{ toJson $claims }}
    verbs: [delete]
  {{- end }}
  {{- if and .Values.auth.rbac.create (not .Values.auth.rbac.memberCertAuth) }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ include "cofre.passwordSecret" . | list | toJson }}
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml .Release.Namespace }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ toYaml $name }}
subjects:
  - kind: ServiceAccount
    name: {{ toYaml $name }}
    namespace: {{ toYaml .Release.Namespace }}
{{- end }}
