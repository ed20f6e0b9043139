{{/* The nodes' flags for TLS and tokens. The argument of the next three templates is
auth.client or auth.peer. */}}
{{- define "cofre.scheme" -}}
{{- ternary "https" "http" .secureTransport -}}
{{- end -}}

{{/* Non-empty if certificates come from the secret. */}}
{{- define "cofre.hasSecret" -}}
{{- if and .secureTransport (not .useAutoTLS) }}yes{{ end -}}
{{- end -}}

{{- define "cofre.caFilename" -}}
{{- .caFilename | default (ternary "ca.crt" "" .enableAuthentication) -}}
{{- end -}}

{{/* The file in the client Secret with which the chart's pods verify the nodes; empty if they do
not. The chart cannot see whether the Secret has a CA, so pods that send a password default to the
nodes' own certificate. */}}
{{- define "cofre.trustedFilename" -}}
{{- $client := .Values.auth.client -}}
{{- if include "cofre.hasSecret" $client -}}
{{- include "cofre.caFilename" $client | default (and .Values.auth.rbac.create $client.certFilename) | default "" -}}
{{- end -}}
{{- end -}}

{{/* Non-empty if health and metrics use a separate port, because the kubelet has no
certificate, and Prometheus may not be able to reach the client port. */}}
{{- define "cofre.hasMetricsPort" -}}
{{- $metrics := .Values.metrics -}}
{{- $isRead := or $metrics.enabled $metrics.serviceMonitor.enabled -}}
{{- $isClosed := and .Values.networkPolicy.enabled (not .Values.networkPolicy.allowExternal) -}}
{{- if or .Values.auth.client.secureTransport $metrics.useSeparateEndpoint (and $isRead $isClosed) }}yes{{ end -}}
{{- end -}}

{{- define "cofre.tlsFlags" -}}
{{- $client := .Values.auth.client -}}
{{- $peer := .Values.auth.peer -}}
{{- /* --member-cert-auth applies the peers' files to both ports, and requires identical paths. */ -}}
{{- $side := ternary "peer" "client" (all .Values.auth.rbac.memberCertAuth) -}}
{{- if include "cofre.hasSecret" $client }}
- --cert-file=/certificates/client/{{ $client.certFilename }}
- --key-file=/certificates/client/{{ $client.certKeyFilename }}
{{- if $client.enableAuthentication }}
- --client-cert-auth
- --trusted-ca-file=/certificates/{{ $side }}/{{ include "cofre.caFilename" $client }}
{{- end }}
{{- with $client.crlFilename }}
- --{{ $side }}-crl-file=/certificates/{{ $side }}/{{ . }}
{{- end }}
{{- if .Values.auth.rbac.memberCertAuth }}
- --member-cert-auth
{{- end }}
{{- else if $client.secureTransport }}
- --auto-tls
{{- end }}
{{- if include "cofre.hasSecret" $peer }}
- --peer-cert-file=/certificates/peer/{{ $peer.certFilename }}
- --peer-key-file=/certificates/peer/{{ $peer.certKeyFilename }}
{{- with include "cofre.caFilename" $peer }}
- --peer-trusted-ca-file=/certificates/peer/{{ . }}
{{- end }}
{{- if $peer.enableAuthentication }}
- --peer-client-cert-auth
{{- end }}
{{- else if $peer.secureTransport }}
- --peer-auto-tls
{{- end }}
{{- with $peer.allowedHostname }}
{{- if not (and (include "cofre.hasSecret" $peer) (include "cofre.caFilename" $peer)) }}
{{- fail "auth.peer.allowedHostname requires secureTransport, existingSecret and enableAuthentication under auth.peer" }}
{{- end }}
- {{ printf "--peer-cert-allowed-hostname=%s" . | toYaml }}
{{- end }}
{{- end -}}

{{- define "cofre.tokenFlag" -}}
{{- with .Values.auth.token -}}
{{- if eq .type "jwt" }}
- --auth-token=jwt,priv-key=/certificates/token/{{ .privateKey.filename }},sign-method={{ .signMethod }},ttl={{ .ttl }}
{{- end }}
{{- end -}}
{{- end -}}

{{/* The directories under /certificates, one "DIRECTORY SECRET" line for each. */}}
{{- define "cofre.secretFolders" -}}
{{- range $side := list "client" "peer" }}
{{- $tls := get $.Values.auth $side }}
{{- if include "cofre.hasSecret" $tls }}
{{ $side }} {{ $tls.existingSecret }}
{{- end }}
{{- end }}
{{- if eq .Values.auth.token.type "jwt" }}
token {{ .Values.auth.token.privateKey.existingSecret }}
{{- end }}
{{- with .Values.auth.rbac.usersSecret }}
users {{ . }}
{{- end }}
{{- end -}}

{{/* Empty unless the S3 endpoint has a private CA. */}}
{{- define "cofre.s3Environment" -}}
{{- if (.Values.s3).caSecret }}
- name: AWS_CA_BUNDLE
  value: /certificates/s3/ca.crt
{{- end }}
{{- end -}}

{{/* Contains only the CA certificate, because the Secret may also hold the S3 server's key. */}}
{{- define "cofre.s3Volume" -}}
- name: s3-ca
  secret:
    secretName: {{ toYaml .Values.s3.caSecret }}
    defaultMode: 0444
    items: [{ key: {{ toYaml .Values.s3.caFilename }}, path: ca.crt }]
{{- end -}}
