{{- include "cofre.settle" . -}}
{{- $service := .Values.service -}}
# The Service for peer discovery. It includes nodes that are not ready, because no node becomes
# ready until there is a quorum.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cofre.peersService" . | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labelsAnd" (list . (merge (dict "app.kubernetes.io/component" "peers") (include "cofre.clusterLabel" . | fromYaml) ($service.headless.labels | default dict))) | nindent 4 }}
  {{- include "cofre.annotations" (list . $service.headless.annotations) }}
spec:
  clusterIP: None
  {{- include "cofre.ipFamilies" $ }}
  publishNotReadyAddresses: true
  selector: {{- include "cofre.ownSelector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client, protocol: TCP }
    - { name: peer, port: 2380, targetPort: peer, protocol: TCP }
    {{- if include "cofre.hasMetricsPort" . }}
    - { name: metrics, port: 2381, targetPort: metrics, protocol: TCP }
    {{- end }}
---
# The Service for clients. It includes only nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cofre.name" . | toYaml }}
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- include "cofre.labelsAnd" (list . $service.labels) | nindent 4 }}
  {{- include "cofre.annotations" (list . $service.annotations) }}
spec:
  type: {{ $service.type }}
  {{- include "cofre.ipFamilies" $ }}
  {{- range $key := list "clusterIP" "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" "externalIPs" "externalTrafficPolicy" "sessionAffinity" "sessionAffinityConfig" }}
  {{- with get $service $key }}
  {{- dict $key . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  selector: {{- include "cofre.ownSelector" . | nindent 4 }}
  ports:
    - name: client
      port: {{ $service.port }}
      targetPort: client
      protocol: TCP
      {{- with $service.nodePorts.client }}
      nodePort: {{ . }}
      {{- end }}
    {{- with $service.extraPorts }}{{ toYaml . | nindent 4 }}{{ end }}
