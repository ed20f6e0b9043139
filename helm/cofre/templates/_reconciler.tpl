{{- define "cofre.reconcilerName" -}}
{{ include "cofre.name" . }}-reconciler
{{- end -}}

{{/* A pod that runs "cofrectl reconcile". Takes a dict as cofre.clientPod does, with flags (a
list) instead of the command. */}}
{{- define "cofre.reconcilerPod" -}}
{{- $ := .context -}}
{{- $set := include "cofre.name" $ -}}
{{- $rbac := $.Values.auth.rbac -}}
{{- $command := list "cofrectl" "reconcile" $set (print "--domain=" (include "cofre.domain" $)) -}}
{{- if and $rbac.create (not $rbac.memberCertAuth) -}}
{{- $command = concat $command (list (print "--password-secret=" (include "cofre.passwordSecret" $)) (print "--password-key=" $rbac.existingSecretPasswordKey)) -}}
{{- end -}}
{{- $_ := set . "command" (concat $command .flags) -}}
{{- $_ := set . "serviceAccountName" (printf "%s-%s" $set .name) -}}
{{- $pod := include "cofre.clientPod" (set . "isReconciler" true) | fromYaml -}}
{{- $_ := set $pod.metadata.labels "cofre-reconciler" $set -}}
{{- /* Anti-affinity rules for the nodes often select by this label. */ -}}
{{- $_ := unset $pod.metadata.labels "app.kubernetes.io/instance" -}}
{{- range $key := list "priorityClassName" "schedulerName" "runtimeClassName" -}}
{{- with get $.Values $key }}{{ $_ := set $pod.spec $key . }}{{ end -}}
{{- end -}}
{{- /* A rollback may recreate the Secrets only after its hook. */ -}}
{{- if eq .name "rollback" -}}
{{- range (first $pod.spec.containers).env -}}
{{- with .valueFrom }}{{ $_ := set .secretKeyRef "optional" true }}{{ end -}}
{{- end -}}
{{- range $pod.spec.volumes -}}
{{- with .secret }}{{ $_ := set . "optional" true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $pod -}}
{{- end -}}

{{/* The service account of such a pod, with its rights. The nodes' account may be shared with
other pods, which must not get them. Takes a list: the context, the pod's name in
cofre.reconcilerPod, and annotations. */}}
{{- define "cofre.reconcilerAccount" -}}
{{- $ := index . 0 }}
{{- $set := include "cofre.name" $ }}
{{- $name := printf "%s-%s" $set (index . 1) }}
{{- $annotations := index . 2 }}
{{- $pods := list }}
{{- $claims := list }}
{{- /* As many as SET_PODS_MAX, because "kubectl scale" does not change the Role. */}}
{{- range until 16 }}
{{- $pods = append $pods (printf "%s-%d" $set .) }}
{{- $claims = append $claims (printf "data-%s-%d" $set .) }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ $annotations) }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ $annotations) }}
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
  {{- if include "cofre.deletesClaims" $ }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: {{ toJson $claims }}
    verbs: [delete]
  {{- end }}
  {{- if and $.Values.auth.rbac.create (not $.Values.auth.rbac.memberCertAuth) }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ include "cofre.passwordSecret" $ | list | toJson }}
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ toYaml $name }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ $annotations) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ toYaml $name }}
subjects:
  - kind: ServiceAccount
    name: {{ toYaml $name }}
    namespace: {{ toYaml $.Release.Namespace }}
{{- end -}}
