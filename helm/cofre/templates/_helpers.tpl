{{/* The name of all objects of a cluster. The names of its volumes are derived from it, so
it depends only on the values: not on the alias of this chart in a parent chart, nor on
the state of the API server. */}}
{{- define "cofre.name" -}}
{{- $chart := .Values.nameOverride | default "cofre" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 50 | trimSuffix "-" -}}
{{- else if contains $chart .Release.Name -}}
{{- .Release.Name | trunc 50 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" (.Release.Name | trunc 44 | trimSuffix "-") $chart | trunc 50 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* The name of a CronJob, which is limited to 52 characters. */}}
{{- define "cofre.cronJobName" -}}
{{- $name := index . 0 -}}
{{- $full := printf "%s-%s" $name (index . 1) -}}
{{- if gt (len $full) 52 -}}
{{- printf "%s-%s-%s" (trunc 36 $name | trimSuffix "-") (sha256sum $name | trunc 6) (index . 1) -}}
{{- else -}}
{{- $full -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes does not allow these labels to change in a StatefulSet. */}}
{{- define "cofre.selector" -}}
app.kubernetes.io/name: cofre
app.kubernetes.io/instance: {{ toYaml .Release.Name }}
{{- end -}}

{{/* Selects only the pods of this cluster. A release of a parent chart may have several
clusters, whose StatefulSets have the same selector; an additional label distinguishes
their pods. Pods of earlier charts get it with this upgrade. Services select by it from
the next upgrade on, so that they do not lose pods during this one. */}}
{{- define "cofre.ownSelector" -}}
{{ include "cofre.selector" . }}
{{- if not .Chart.IsRoot }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cofre.name" .) }}
{{- if or (not $set) (hasKey $set.spec.template.metadata.labels "cofre-cluster") }}
{{ include "cofre.clusterLabel" . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "cofre.clusterLabel" -}}
cofre-cluster: {{ include "cofre.name" . | toYaml }}
{{- end -}}

{{/* Labels of every object, in addition to its name and instance. */}}
{{- define "cofre.commonLabels" -}}
{{- $own := dict
    "app.kubernetes.io/version" (.Chart.AppVersion | replace "+" "_")
    "app.kubernetes.io/managed-by" .Release.Service
    "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-") -}}
{{- merge dict (.Values.commonLabels | default dict) $own | toYaml -}}
{{- end -}}

{{- define "cofre.labels" -}}
{{- include "cofre.labelsAnd" (list . dict) -}}
{{- end -}}

{{/* All labels of an object. Takes a list: the context and additional labels. */}}
{{- define "cofre.labelsAnd" -}}
{{- $selector := include "cofre.selector" (index . 0) | fromYaml -}}
{{- $common := include "cofre.commonLabels" (index . 0) | fromYaml -}}
{{- merge $selector (index . 1 | default dict) $common | toYaml -}}
{{- end -}}

{{/* The annotations of an object, if it has any. Takes a list: the context and the object's
own annotations. */}}
{{- define "cofre.annotations" -}}
{{- with merge dict (index . 1 | default dict) ((index . 0).Values.commonAnnotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
{{- end }}
{{- end -}}

{{/* Without "create" and a name: the account with the release's name if it exists, otherwise
the namespace's "default", which always exists. "helm template" cannot look for the first. */}}
{{- define "cofre.serviceAccount" -}}
{{- $name := .Values.serviceAccount.name | default (include "cofre.name" .) -}}
{{- if not (or .Values.serviceAccount.create .Values.serviceAccount.name) -}}
{{- $found := lookup "v1" "ServiceAccount" .Release.Namespace $name -}}
{{- /* An account that Helm has created for this release is deleted by this upgrade. */ -}}
{{- $isHelms := eq .Release.Name (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found) -}}
{{- if or (not $found) $isHelms -}}
{{- $name = "default" -}}
{{- end -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "cofre.peersService" -}}
{{- .Values.service.headless.name | default (printf "%s-peers" (include "cofre.name" .)) -}}
{{- end -}}

{{/* The IP families in the spec of a Service. */}}
{{- define "cofre.ipFamilies" -}}
{{- range $key := list "ipFamilyPolicy" "ipFamilies" }}
{{- with get $.Values.service $key }}
{{- dict $key . | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The DNS domain of the pods. */}}
{{- define "cofre.domain" -}}
{{ include "cofre.peersService" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The URL for clients in this Kubernetes cluster. */}}
{{- define "cofre.url" -}}
{{ include "cofre.scheme" .Values.auth.client }}://{{ include "cofre.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ .Values.service.port }}
{{- end -}}

{{- define "cofre.initialCluster" -}}
{{- $name := include "cofre.name" . -}}
{{- $domain := include "cofre.domain" . -}}
{{- $scheme := include "cofre.scheme" .Values.auth.peer -}}
{{- $members := list -}}
{{- range $i := until (int .Values.replicas) -}}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name $i $scheme $name $i $domain) -}}
{{- end -}}
{{- join "," $members -}}
{{- end -}}

{{- define "cofre.image" -}}
{{- $image := .Values.image -}}
{{- $registry := (.Values.global | default dict).imageRegistry | default $image.registry -}}
{{- with $registry }}{{ . }}/{{ end -}}
{{- $image.repository -}}
{{- if $image.digest }}@{{ $image.digest }}{{ else }}:{{ $image.tag | default .Chart.AppVersion }}{{ end -}}
{{- end -}}

{{/* A secret may be a plain name, as in Bitnami's charts. */}}
{{- define "cofre.imagePullSecrets" -}}
{{- $all := concat ((.Values.global | default dict).imagePullSecrets | default list) (.Values.imagePullSecrets | default list) -}}
{{- if $all }}
imagePullSecrets:
{{- range $all }}
  - name: {{ ternary . (get (ternary dict . (kindIs "string" .)) "name") (kindIs "string" .) | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The storage class of a claim. Takes a list: the context, the claim's own value, and the
claim's spec if it already exists. Kubernetes does not allow the class to change, and earlier
chart versions did not support global.storageClass. */}}
{{- define "cofre.storageClass" -}}
{{- $global := (index . 0).Values.global | default dict -}}
{{- $claim := index . 2 -}}
{{- $class := index . 1 | default $global.defaultStorageClass -}}
{{- if and $global.storageClass (or (not $claim) (eq $global.storageClass (get $claim "storageClassName"))) -}}
{{- $class = $global.storageClass -}}
{{- end -}}
{{- with $class }}
storageClassName: {{ ternary "" . (eq . "-") | toYaml }}
{{- end }}
{{- end -}}

{{/* Takes a list: the context and a security context. OpenShift selects users and
groups itself; "global" has the same setting for it as in Bitnami's charts. */}}
{{- define "cofre.securityContext" -}}
{{- $ := index . 0 -}}
{{- $security := index . 1 | default dict -}}
{{- if ne (toString $security.enabled) "false" -}}
{{- $adapt := (((($.Values.global | default dict).compatibility) | default dict).openshift | default dict).adaptSecurityContext | default "auto" -}}
{{- if or (eq (toString $adapt) "force") (and (eq (toString $adapt) "auto") ($.Capabilities.APIVersions.Has "security.openshift.io/v1")) -}}
{{- $security = omit $security "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- with omit $security "enabled" }}{{ toYaml . }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "cofre.podSecurityContext" -}}
{{- include "cofre.securityContext" (list . .Values.podSecurityContext) -}}
{{- end -}}

{{- define "cofre.containerSecurityContext" -}}
{{- include "cofre.securityContext" (list . .Values.containerSecurityContext) -}}
{{- end -}}

{{- define "cofre.passwordSecret" -}}
{{- .Values.auth.rbac.existingSecret | default (printf "%s-root" (include "cofre.name" .)) -}}
{{- end -}}

{{/* A probe of the node. Takes a list: the context, "startup", "liveness" or "readiness",
the address, and the default timings, which the user's values override. */}}
{{- define "cofre.probe" -}}
{{- $values := (index . 0).Values -}}
{{- $name := index . 1 -}}
{{- /* The pod's grace period includes scaleDownWaitSeconds, which is too long for a hung node. */ -}}
{{- $grace := ternary dict (pick $values "terminationGracePeriodSeconds") (eq $name "readiness") -}}
{{- with get $values (printf "custom%sProbe" (title $name)) -}}
{{- merge dict . $grace | toYaml -}}
{{- else -}}
{{- $numbers := omit (get $values (printf "%sProbe" $name) | default dict) "enabled" -}}
httpGet: { path: {{ (index . 2).path }}, port: {{ (index . 2).port }} }
{{ merge $numbers (index . 3) $grace | toYaml -}}
{{- end -}}
{{- end -}}
