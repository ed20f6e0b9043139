{{/* Rejects values that cannot work. */}}
{{- define "cofre.check" -}}
{{- include "cofre.checkName" . -}}
{{- $allowed := ternary (list 1 2 3 4 5 6 7) (list 1 3 5 7) (not (empty (or .Values.witness .Values.standbyOf))) -}}
{{- if not (has (int .Values.replicas) $allowed) -}}
{{- fail (printf "replicas=%d: use 1, 3, 5 or 7; an even number adds a node without improving fault tolerance, unless witness is set" (int .Values.replicas)) -}}
{{- end -}}
{{- if regexMatch "bitnami|^(.*/)?(milvusdb|coreos)/etcd$" .Values.image.repository -}}
{{- fail (printf "image.repository=%s is an etcd image: remove the image values, or specify a cofre image" .Values.image.repository) -}}
{{- end -}}
{{- if regexMatch "^[0-9]+[dw]" (toString .Values.autoCompactionRetention) -}}
{{- fail (printf "autoCompactionRetention=%v: specify the duration in hours, such as 168h" .Values.autoCompactionRetention) -}}
{{- end -}}
{{- include "cofre.checkTLS" . -}}
{{- include "cofre.checkUsers" . -}}
{{- include "cofre.checkCertificateUsers" .Values.auth -}}
{{- include "cofre.checkSnapshots" . -}}
{{- include "cofre.checkStandby" . -}}
{{- if and .Values.ingress.enabled (not .Values.ingress.hostname) -}}
{{- fail "ingress.enabled requires ingress.hostname" -}}
{{- end -}}
{{- if and .Values.ingress.enabled (not .Values.auth.rbac.create) -}}
{{- fail "ingress.enabled requires auth.rbac.create: otherwise anyone who can reach the Ingress can change the data" -}}
{{- end -}}
{{- if and .Values.pdb.minAvailable .Values.pdb.maxUnavailable -}}
{{- fail "pdb.minAvailable and pdb.maxUnavailable are mutually exclusive: set only one of them" -}}
{{- end -}}
{{- end -}}

{{/* Rejects settings that ask for a security feature but would not actually enable it. */}}
{{- define "cofre.checkTLS" -}}
{{- range $side := list "client" "peer" -}}
{{- $tls := get $.Values.auth $side -}}
{{- if and $tls.secureTransport (not $tls.useAutoTLS) (not $tls.existingSecret) -}}
{{- fail (printf "auth.%s.secureTransport requires auth.%s.existingSecret (a Secret with the certificate) or auth.%s.useAutoTLS" $side $side $side) -}}
{{- end -}}
{{- if and $tls.enableAuthentication (not (include "cofre.hasSecret" $tls)) -}}
{{- fail (printf "auth.%s.enableAuthentication requires auth.%s.secureTransport and a CA in auth.%s.existingSecret, without useAutoTLS" $side $side $side) -}}
{{- end -}}
{{- if and (not $tls.secureTransport) (or $tls.useAutoTLS $tls.existingSecret) -}}
{{- fail (printf "auth.%s configures certificates, but TLS is disabled: set auth.%s.secureTransport" $side $side) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Rejects an upgrade that turns TLS between the nodes off, because values are easily left
out by mistake. Takes a list: the context and the existing StatefulSet. */}}
{{- define "cofre.checkPlaintext" -}}
{{- $peer := (index . 0).Values.auth.peer -}}
{{- $hasTLS := contains "--listen-peer-urls=https:" (dig "spec" "template" "" (index . 1) | toJson) -}}
{{- if and $hasTLS (not $peer.secureTransport) (not $peer.allowPlaintext) -}}
{{- fail "this upgrade would turn off TLS between the nodes: keep auth.peer.secureTransport=true, or confirm the change with auth.peer.allowPlaintext=true" -}}
{{- end -}}
{{- end -}}

{{/* Non-empty if nodes without peer TLS may turn it off in a cluster that has it. "helm rollback"
needs this, because it cannot set a value. It is safe only where cofre.checkPlaintext can see the
cluster; under "helm template" and Argo CD, the nodes reject the change themselves. */}}
{{- define "cofre.allowsPlaintext" -}}
{{- if or .Values.auth.peer.allowPlaintext (include "cofre.seesCluster" .) }}yes{{ end -}}
{{- end -}}

{{/* Non-empty if lookup works. A list from an API server is a non-empty map even if it has no
items. */}}
{{- define "cofre.seesCluster" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}yes{{ end -}}
{{- end -}}

{{- define "cofre.checkUsers" -}}
{{- $rbac := .Values.auth.rbac -}}
{{- if and $rbac.create (not $rbac.existingSecret) (not $rbac.rootPassword) -}}
{{- fail "auth.rbac.create requires auth.rbac.existingSecret, a Secret with the root password" -}}
{{- end -}}
{{- if and (not $rbac.create) (eq (toString $rbac.allowNoneAuthentication) "false") -}}
{{- fail "auth.rbac.allowNoneAuthentication=false requires auth.rbac.create" -}}
{{- end -}}
{{- if and $rbac.existingSecret $rbac.rootPassword -}}
{{- fail "auth.rbac.existingSecret and auth.rbac.rootPassword both specify the root password: set only one of them" -}}
{{- end -}}
{{- if and (not $rbac.create) (or $rbac.existingSecret $rbac.rootPassword) -}}
{{- fail "auth.rbac specifies a root password, but authentication is not enabled: set auth.rbac.create" -}}
{{- end -}}
{{- if and (eq .Values.auth.token.type "jwt") (not .Values.auth.token.privateKey.existingSecret) -}}
{{- fail "auth.token.type=jwt requires auth.token.privateKey.existingSecret, a Secret with the signing key" -}}
{{- end -}}
{{- end -}}

{{/* Takes the values under auth. With memberCertAuth, the client port trusts the peers' CA, and
the jobs find the peer certificate in the client Secret. */}}
{{- define "cofre.checkCertificateUsers" -}}
{{- if .rbac.memberCertAuth -}}
{{- if not (and .rbac.create .peer.allowedHostname) -}}
{{- fail "auth.rbac.memberCertAuth requires auth.rbac.create and auth.peer.allowedHostname" -}}
{{- end -}}
{{- if not (and (include "cofre.hasSecret" .client) (eq .client.existingSecret .peer.existingSecret) (eq (include "cofre.caFilename" .client) (include "cofre.caFilename" .peer))) -}}
{{- fail "auth.rbac.memberCertAuth requires the same existingSecret and caFilename under auth.client and auth.peer, without useAutoTLS" -}}
{{- end -}}
{{- else if and .client.crlFilename (not .client.enableAuthentication) -}}
{{- fail "auth.client.crlFilename requires auth.client.enableAuthentication or auth.rbac.memberCertAuth" -}}
{{- end -}}
{{- end -}}

{{- define "cofre.checkSnapshots" -}}
{{- $start := .Values.startFromSnapshot -}}
{{- $isInS3 := hasPrefix "s3://" $start.snapshotFilename -}}
{{- if and $start.enabled $isInS3 $start.existingClaim -}}
{{- fail "startFromSnapshot.snapshotFilename is an S3 URL: remove startFromSnapshot.existingClaim" -}}
{{- end -}}
{{- if and $start.enabled (not $isInS3) (not $start.existingClaim) -}}
{{- fail "startFromSnapshot.enabled requires startFromSnapshot.existingClaim (the PVC with the backup) or s3://BUCKET/PREFIX in startFromSnapshot.snapshotFilename" -}}
{{- end -}}
{{- if and .Values.backup.to .Values.backup.existingClaim -}}
{{- fail "backup.to and backup.existingClaim both specify a backup destination: set only one of them" -}}
{{- end -}}
{{- end -}}

{{- define "cofre.checkStandby" -}}
{{- if and .Values.standbyOf .Values.startFromSnapshot.enabled -}}
{{- fail "a standby copies its data from the main site: set startFromSnapshot.enabled=false, or remove standbyOf" -}}
{{- end -}}
{{- $first := printf "%s-0" (include "cofre.name" .) -}}
{{- range .Values.standbyOf -}}
{{- if hasPrefix (printf "%s." $first) . -}}
{{- fail (printf "standbyOf contains %s, so both sites would have a node named %s: give this release a different name" . $first) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Rejects two clusters with the same name, because they would use the same volumes. All
charts of a release share the map .Release. */}}
{{- define "cofre.checkName" -}}
{{- $name := include "cofre.name" . -}}
{{- $charts := get .Release "cofreCharts" | default dict -}}
{{- $other := get $charts $name -}}
{{- if and $other (ne $other .Chart.Name) -}}
{{- fail (printf "%s and %s would both be named %s: give the new one a different name, for example %s.nameOverride=%s" $other .Chart.Name $name .Chart.Name .Chart.Name) -}}
{{- end -}}
{{- $_ := set .Release "cofreCharts" (set $charts $name .Chart.Name) -}}
{{- end -}}
