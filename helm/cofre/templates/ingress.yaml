{{- include "cofre.settle" . -}}
{{- with .Values.ingress }}
{{- if .enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "cofre.name" $ | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labels" $ | nindent 4 }}
  {{- include "cofre.annotations" (list $ .annotations) }}
spec:
  {{- with .ingressClassName }}
  ingressClassName: {{ toYaml . }}
  {{- end }}
  rules:
    - host: {{ toYaml .hostname }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "cofre.name" $ | toYaml }}
                port: { name: client }
  {{- with .tlsSecret }}
  tls:
    - hosts: [{{ toYaml $.Values.ingress.hostname }}]
      secretName: {{ toYaml . }}
  {{- end }}
{{- end }}
{{- end }}
