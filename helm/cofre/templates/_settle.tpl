{{/* Every template begins with this. The first call normalizes the values, and rejects
settings that contradict each other. All templates of the chart share one context. */}}
{{- define "cofre.settle" -}}
{{- if not .Values.isSettled -}}
{{- $given := deepCopy .Values -}}
{{- /* "helm upgrade --reuse-values" replaces this chart's defaults with those of the earlier one.
Otherwise a missing value is one that the user has set to null. */ -}}
{{- $defaults := .Files.Get "files/defaults.yaml" | fromYaml -}}
{{- if lt (int .Values.valuesRevision) (int $defaults.valuesRevision) -}}
{{- include "cofre.addMissing" (list .Values (omit $defaults "resources")) -}}
{{- end -}}
{{- include "cofre.takeBitnamis" . -}}
{{- include "cofre.read" (list . .Values) -}}
{{- include "cofre.fillIn" . -}}
{{- include "cofre.check" . -}}
{{- include "cofre.checkEffect" (list . $defaults) -}}
{{- /* A parent chart reads the same map afterwards. It keeps the normalized values and gets the
deleted ones back, while this chart continues with a copy. */ -}}
{{- $shared := .Values -}}
{{- $_ := set . "Values" (set (deepCopy $shared) "isSettled" true) -}}
{{- include "cofre.addMissing" (list $shared $given) -}}
{{- end -}}
{{- end -}}

{{/* Takes a list: a map of values, and its defaults. A map that is copied verbatim into an
object does not get defaults for individual keys, because the user may have removed them. */}}
{{- define "cofre.addMissing" -}}
{{- $values := index . 0 -}}
{{- range $key, $default := index . 1 -}}
{{- if not (hasKey $values $key) -}}
{{- $_ := set $values $key $default -}}
{{- else if and (kindIs "map" $default) (kindIs "map" (get $values $key)) (not (regexMatch "SecurityContext$|^labels$" $key)) -}}
{{- include "cofre.addMissing" (list (get $values $key) $default) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The defaults of empty values: parent charts and copies of Bitnami's values have many of
them. */}}
{{- define "cofre.defaults" -}}
replicas 3
image.repository cofre
terminationGracePeriodSeconds 120
logLevel info
auth.rbac.existingSecretPasswordKey etcd-root-password
auth.client.certFilename cert.pem
auth.client.certKeyFilename key.pem
auth.peer.certFilename cert.pem
auth.peer.certKeyFilename key.pem
s3.caFilename ca.crt
{{- end -}}

{{- define "cofre.fillIn" -}}
{{- range $line := include "cofre.defaults" . | splitList "\n" -}}
{{- $words := splitList " " $line -}}
{{- $found := dict -}}
{{- include "cofre.find" (list $.Values (first $words) $found) -}}
{{- if has (get $found.map $found.key) (list nil "") -}}
{{- $default := last $words -}}
{{- $_ := set $found.map $found.key (ternary (atoi $default) $default (regexMatch "^[0-9]+$" $default)) -}}
{{- end -}}
{{- end -}}
{{- /* Kubernetes accepts only strings here, but YAML parses 5 and true as other types. */ -}}
{{- range .Values.extraEnvVars -}}
{{- if hasKey . "value" -}}
{{- $_ := set . "value" (toString .value) -}}
{{- end -}}
{{- end -}}
{{- $_ := set .Values.auth "token" (.Values.auth.token | default (dict "type" "simple")) -}}
{{- if eq (toString .Values.auth.token.enabled) "false" -}}
{{- $_ := set .Values.auth.token "type" "simple" -}}
{{- end -}}
{{- end -}}

{{/* Finds a value. Takes a list: the values, a dotted name, and a dict for the
result: "map", which holds the value, and "key", its name there. */}}
{{- define "cofre.find" -}}
{{- $path := splitList "." (index . 1) -}}
{{- $at := index . 0 -}}
{{- range initial $path -}}
{{- $at = get $at . | default dict -}}
{{- end -}}
{{- $_ := set (index . 2) "map" $at -}}
{{- $_ := set (index . 2) "key" (last $path) -}}
{{- end -}}
