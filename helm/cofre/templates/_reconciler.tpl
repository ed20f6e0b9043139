{{- define "cofre.reconcilerName" -}}
{{ include "cofre.name" . }}-reconciler
{{- end -}}

{{/* A pod that runs "cofrectl reconcile". Takes a dict as cofre.clientPod does, with flags (a
list) instead of the command. */}}
{{- define "cofre.reconcilerPod" -}}
{{- $ := .context -}}
{{- $rbac := $.Values.auth.rbac -}}
{{- $command := list "cofrectl" "reconcile" (include "cofre.name" $) (print "--domain=" (include "cofre.domain" $)) -}}
{{- if and $rbac.create (not $rbac.memberCertAuth) -}}
{{- $command = concat $command (list (print "--password-secret=" (include "cofre.passwordSecret" $)) (print "--password-key=" $rbac.existingSecretPasswordKey)) -}}
{{- end -}}
{{- $_ := set . "command" (concat $command .flags) -}}
{{- $_ := set . "serviceAccountName" (include "cofre.reconcilerName" $) -}}
{{- include "cofre.clientPod" (set . "usesAPI" true) -}}
{{- end -}}
