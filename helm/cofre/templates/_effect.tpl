{{/* Rejects values that would have no effect. Takes a list: the context and the default
values. A switch that is explicitly set to false may keep its settings for later, which is why
the switches have no default. */}}
{{- define "cofre.checkEffect" -}}
{{- $ := index . 0 -}}
{{- $defaults := index . 1 -}}
{{- range $line := include "cofre.switches" $ | trim | splitList "\n" -}}
{{- $words := splitList " " $line -}}
{{- $switch := dict -}}
{{- include "cofre.find" (list $.Values (first $words) $switch) -}}
{{- if kindIs "invalid" (index $switch.map $switch.key) -}}
{{- range $name := rest $words -}}
{{- with include "cofre.changedValue" (list $.Values $defaults $name) -}}
{{- fail (printf "%s has no effect: set %s=true, or set it to false to keep the setting for later" . (first $words)) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $switch.map $switch.key false -}}
{{- end -}}
{{- end -}}
{{- $unused := list -}}
{{- range $name, $needed := include "cofre.unmetNeeds" $ | fromYaml -}}
{{- with include "cofre.changedValue" (list $.Values $defaults $name) -}}
{{- $unused = append $unused (printf "%s has no effect: %s, or remove this value" . $needed) -}}
{{- end -}}
{{- end -}}
{{- /* An upgrade may change a mode and reuse the values of the previous one, and a parent chart may
have values for all modes, which its user cannot remove. Both cases produce only a warning. */ -}}
{{- if and $unused $.Release.IsInstall (not (contains "/charts/" $.Template.BasePath)) -}}
{{- join "\n" $unused | fail -}}
{{- end -}}
{{- $_ := set $.Values "warnings" $unused -}}
{{- end -}}

{{/* Each line has a switch, and the values that depend on it. */}}
{{- define "cofre.switches" -}}
backup.enabled{{ range list "schedule" "follow" "every" "keep" "compress" "encryptTo" "to" "existingSecret" "serviceAccountName" "existingClaim" "size" "storageClass" }} backup.{{ . }}{{ end }}
startFromSnapshot.enabled startFromSnapshot
defrag.enabled defrag
persistentVolumeClaimRetentionPolicy.enabled persistentVolumeClaimRetentionPolicy
metrics.serviceMonitor.enabled metrics.serviceMonitor
metrics.prometheusRule.enabled metrics.prometheusRule
metrics.dashboard.enabled metrics.dashboard
networkPolicy.enabled networkPolicy
ingress.enabled ingress
{{- end -}}

{{/* The values that the chosen modes do not use, each with the fix. */}}
{{- define "cofre.unmetNeeds" -}}
{{- with .Values -}}
{{- if and .backup.enabled .backup.follow }}
backup.schedule: use backup.every with backup.follow
{{- else if .backup.enabled }}
backup.every: set backup.follow=true, or use backup.schedule
{{- end }}
{{- $isOwnClaim := has .backup.existingClaim (list "" nil (printf "%s-backup" (include "cofre.name" $))) }}
{{- if and .backup.enabled (or .backup.to (not $isOwnClaim)) }}
backup.size: use the PVC that the chart creates
backup.storageClass: use the PVC that the chart creates
{{- end }}
{{- if not (or .autoCompactionRetention .extraArgs .extraEnvVars .extraEnvVarsCM .extraEnvVarsSecret) }}
autoCompactionMode: set autoCompactionRetention
{{- end }}
{{- if ne .auth.token.type "jwt" }}
{{- range list "privateKey.existingSecret" "signMethod" "ttl" }}
auth.token.{{ . }}: set auth.token.type=jwt
{{- end }}
{{- end }}
{{- if ne (toString .service.type) "LoadBalancer" }}
{{- range list "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" }}
service.{{ . }}: set service.type=LoadBalancer
{{- end }}
{{- end }}
{{- if not (has .service.type (list "NodePort" "LoadBalancer")) }}
service.nodePorts.client: set service.type=NodePort
{{- end }}
{{- if not (.s3).caSecret }}
s3.caFilename: set s3.caSecret
{{- end }}
{{- if .hostNetwork }}
networkPolicy.enabled: set hostNetwork=false
{{- end }}
{{- if and .networkPolicy.enabled .networkPolicy.allowExternal }}
networkPolicy.ingressNSMatchLabels: set networkPolicy.allowExternal=false
networkPolicy.ingressNSPodMatchLabels: set networkPolicy.allowExternal=false
{{- end }}
{{- if and .networkPolicy.enabled .networkPolicy.allowExternalEgress }}
networkPolicy.extraEgress: set networkPolicy.allowExternalEgress=false
{{- end }}
{{- end -}}
{{- end -}}

{{/* Returns the name of a value that differs from its default, at a name or under it. Takes a
list: the values, the default values, and the dotted name. */}}
{{- define "cofre.changedValue" -}}
{{- $given := dict -}}
{{- $default := dict -}}
{{- include "cofre.find" (list (index . 0) (index . 2) $given) -}}
{{- include "cofre.find" (list (index . 1) (index . 2) $default) -}}
{{- $value := index $given.map $given.key -}}
{{- $usual := index $default.map $default.key -}}
{{- if and (kindIs "map" $value) (kindIs "map" $usual) (not (regexMatch "(?i)(labels|annotations)$" $given.key)) -}}
{{- $changed := "" -}}
{{- range $key, $_ := $value -}}
{{- $changed = $changed | default (include "cofre.changedValue" (list (index $ 0) (index $ 1) (printf "%s.%s" (index $ 2) $key))) -}}
{{- end -}}
{{- $changed -}}
{{- else if and (or $value (and $usual (kindIs "bool" $value))) (ne (toJson $value) (toJson $usual)) -}}
{{- index . 2 -}}
{{- end -}}
{{- end -}}
