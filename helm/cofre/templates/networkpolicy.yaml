{{- include "cofre.settle" . -}}
{{- with .Values.networkPolicy }}
{{- if .enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cofre.name" $ | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  podSelector:
    matchLabels: {{- include "cofre.ownSelector" $ | nindent 6 }}
  policyTypes: [Ingress{{ if not .allowExternalEgress }}, Egress{{ end }}]
  ingress:
    - ports:
        - port: client
          protocol: TCP
        - port: peer
          protocol: TCP
      from:
        - podSelector:
            matchLabels: {{- include "cofre.selector" $ | nindent 14 }}
    - ports:
        - port: client
          protocol: TCP
      {{- if not .allowExternal }}
      from:
        - podSelector:
            matchLabels:
              {{ include "cofre.name" $ }}-client: "true"
        {{- if or .ingressNSMatchLabels .ingressNSPodMatchLabels }}
        - namespaceSelector:
            {{- with .ingressNSMatchLabels }}
            matchLabels: {{- toYaml . | nindent 14 }}
            {{- else }} {}
            {{- end }}
          {{- with .ingressNSPodMatchLabels }}
          podSelector:
            matchLabels: {{- toYaml . | nindent 14 }}
          {{- end }}
        {{- end }}
      {{- end }}
    {{- if include "cofre.hasMetricsPort" $ }}
    # This port does not expose keys or values.
    - ports:
        - port: metrics
          protocol: TCP
    {{- end }}
    {{- with .extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- if not .allowExternalEgress }}
  egress: {{- include "cofre.egress" $ | nindent 4 }}
  {{- end }}
{{- if and (not .allowExternalEgress) (include "cofre.hasReconciler" $) }}
---
# For namespaces that deny all traffic by default.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cofre.reconcilerName" $ | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ dict) }}
spec:
  podSelector:
    matchLabels:
      cofre-reconciler: {{ include "cofre.name" $ | toYaml }}
  policyTypes: [Egress]
  egress: {{- include "cofre.egress" $ | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}

{{- define "cofre.egress" -}}
- to:
    - podSelector:
        matchLabels: {{- include "cofre.selector" $ | nindent 10 }}
# DNS and the API server, whose addresses the chart cannot know.
- ports:
    - { port: 53, protocol: UDP }
    - { port: 53, protocol: TCP }
    - { port: 443, protocol: TCP }
    - { port: 6443, protocol: TCP }
{{- with .Values.networkPolicy.extraEgress }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end -}}
