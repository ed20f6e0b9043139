{{/* Refuses values that cannot work. */}}
{{- define "cofre.check" -}}
{{- include "cofre.checkName" . -}}
{{- $allowed := ternary (list 1 2 3 4 5 6 7) (list 1 3 5 7) (ne .Values.witness "") -}}
{{- if not (has (int .Values.replicas) $allowed) -}}
{{- fail (printf "replicas=%d: use 1, 3, 5 or 7; an even number adds a node and no safety, unless witness is set" (int .Values.replicas)) -}}
{{- end -}}
{{- if regexMatch "bitnami|^(.*/)?(milvusdb|coreos)/etcd$" .Values.image.repository -}}
{{- fail (printf "image.repository=%s is an image of etcd: leave image out, or name one of cofre" .Values.image.repository) -}}
{{- end -}}
{{- if regexMatch "^[0-9]+[dw]" (toString .Values.autoCompactionRetention) -}}
{{- fail (printf "autoCompactionRetention=%v: give the time in hours, such as 168h" .Values.autoCompactionRetention) -}}
{{- end -}}
{{- include "cofre.checkTLS" . -}}
{{- include "cofre.checkUsers" . -}}
{{- include "cofre.checkSnapshots" . -}}
{{- if and .Values.ingress.enabled (not .Values.ingress.hostname) -}}
{{- fail "ingress.enabled needs ingress.hostname" -}}
{{- end -}}
{{- if and .Values.ingress.enabled (not .Values.auth.rbac.create) -}}
{{- fail "ingress.enabled needs auth.rbac.create: otherwise everybody who reaches the ingress can change the data" -}}
{{- end -}}
{{- if and .Values.pdb.minAvailable .Values.pdb.maxUnavailable -}}
{{- fail "pdb.minAvailable and pdb.maxUnavailable exclude each other: leave one out" -}}
{{- end -}}
{{- end -}}

{{/* Refuses settings that request a protection which they would not enable. */}}
{{- define "cofre.checkTLS" -}}
{{- range $side := list "client" "peer" -}}
{{- $tls := get $.Values.auth $side -}}
{{- if and $tls.secureTransport (not $tls.useAutoTLS) (not $tls.existingSecret) -}}
{{- fail (printf "auth.%s.secureTransport needs auth.%s.existingSecret, a secret with the certificate, or auth.%s.useAutoTLS" $side $side $side) -}}
{{- end -}}
{{- if and $tls.enableAuthentication (not (include "cofre.hasSecret" $tls)) -}}
{{- fail (printf "auth.%s.enableAuthentication needs auth.%s.secureTransport and a CA in auth.%s.existingSecret, without useAutoTLS" $side $side $side) -}}
{{- end -}}
{{- if and (not $tls.secureTransport) (or $tls.useAutoTLS $tls.existingSecret) -}}
{{- fail (printf "auth.%s has certificates and does not use them: set auth.%s.secureTransport" $side $side) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses an upgrade that turns TLS between the nodes off, because values are easily left
out by mistake. Given a list: the context and the existing StatefulSet. */}}
{{- define "cofre.checkPlaintext" -}}
{{- $peer := (index . 0).Values.auth.peer -}}
{{- $hasTLS := contains "--listen-peer-urls=https:" (dig "spec" "template" "" (index . 1) | toJson) -}}
{{- if and $hasTLS (not $peer.secureTransport) (not $peer.allowPlaintext) -}}
{{- fail "the nodes use TLS between them, and these values do not: keep auth.peer.secureTransport, or turn it off with auth.peer.allowPlaintext=true" -}}
{{- end -}}
{{- end -}}

{{- define "cofre.checkUsers" -}}
{{- $rbac := .Values.auth.rbac -}}
{{- if and $rbac.create (not $rbac.existingSecret) (not $rbac.rootPassword) -}}
{{- fail "auth.rbac.create needs auth.rbac.existingSecret, a secret with root's password" -}}
{{- end -}}
{{- if and (not $rbac.create) (eq (toString $rbac.allowNoneAuthentication) "false") -}}
{{- fail "auth.rbac.allowNoneAuthentication=false needs auth.rbac.create" -}}
{{- end -}}
{{- if and $rbac.existingSecret $rbac.rootPassword -}}
{{- fail "auth.rbac.existingSecret and auth.rbac.rootPassword both give root's password: leave one out" -}}
{{- end -}}
{{- if and (not $rbac.create) (or $rbac.existingSecret $rbac.rootPassword) -}}
{{- fail "auth.rbac has root's password and no users: set auth.rbac.create" -}}
{{- end -}}
{{- if and (eq .Values.auth.token.type "jwt") (not .Values.auth.token.privateKey.existingSecret) -}}
{{- fail "auth.token.type=jwt needs auth.token.privateKey.existingSecret, a secret with the key that signs" -}}
{{- end -}}
{{- end -}}

{{- define "cofre.checkSnapshots" -}}
{{- $start := .Values.startFromSnapshot -}}
{{- $isInS3 := hasPrefix "s3://" $start.snapshotFilename -}}
{{- if and $start.enabled $isInS3 $start.existingClaim -}}
{{- fail "startFromSnapshot.snapshotFilename is in S3: leave startFromSnapshot.existingClaim out" -}}
{{- end -}}
{{- if and $start.enabled (not $isInS3) (not $start.existingClaim) -}}
{{- fail "startFromSnapshot.enabled needs startFromSnapshot.existingClaim, the claim with the backup, or s3://BUCKET/PREFIX in startFromSnapshot.snapshotFilename" -}}
{{- end -}}
{{- if and .Values.backup.to .Values.backup.existingClaim -}}
{{- fail "backup.to and backup.existingClaim are two places: leave one out" -}}
{{- end -}}
{{- end -}}

{{/* Refuses two clusters with the same name, because they would use the same volumes. All
charts of a release share the map .Release. */}}
{{- define "cofre.checkName" -}}
{{- $name := include "cofre.name" . -}}
{{- $charts := get .Release "cofreCharts" | default dict -}}
{{- $other := get $charts $name -}}
{{- if and $other (ne $other .Chart.Name) -}}
{{- fail (printf "%s and %s would both be called %s: give the new one a name of its own, for example %s.nameOverride=%s" $other .Chart.Name $name .Chart.Name .Chart.Name) -}}
{{- end -}}
{{- $_ := set .Release "cofreCharts" (set $charts $name .Chart.Name) -}}
{{- end -}}
