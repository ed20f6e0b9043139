{{/* The template of the nodes' pods. */}}
{{- define "cofre.pod" -}}
{{- $name := include "cofre.name" . }}
{{- $client := include "cofre.scheme" .Values.auth.client }}
{{- $peer := include "cofre.scheme" .Values.auth.peer }}
{{- $probed := ternary "metrics" "client" (ne "" (include "cofre.hasMetricsPort" .)) }}
{{- /* A standby that is cut off stays in the Service, because it serves serializable reads. */}}
{{- $ready := ternary "/readyz" (quote "/readyz?exclude=linearizable_read") (empty .Values.standbyOf) }}
{{- $folders := include "cofre.secretFolders" . | trim }}
{{- $extraSeconds := include "cofre.scaleDownWaitSeconds" . }}
{{- $start := .Values.startFromSnapshot }}
{{- $byJob := include "cofre.isRestoredByJob" . }}
{{- $mountsBackups := and $start.enabled $start.existingClaim (not $byJob) -}}
metadata:
  labels:
    {{- include "cofre.labelsAnd" (list . (merge (include "cofre.clusterLabel" . | fromYaml) (.Values.podLabels | default dict))) | nindent 4 }}
  {{- if or .Values.podAnnotations .Values.metrics.enabled }}
  annotations:
    {{- if .Values.metrics.enabled }}
    prometheus.io/scrape: "true"
    prometheus.io/port: {{ ternary "2381" "2379" (eq $probed "metrics") | quote }}
    {{- end }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- end }}
spec:
  serviceAccountName: {{ include "cofre.serviceAccount" . | toYaml }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ add .Values.terminationGracePeriodSeconds $extraSeconds }}
  {{- with include "cofre.podSecurityContext" . }}
  securityContext: {{- . | nindent 4 }}
  {{- end }}
  {{- with include "cofre.imagePullSecrets" . }}{{ . | trim | nindent 2 }}{{ end }}
  {{- /* On the host's network, the default policy would not resolve the names of the other pods. */}}
  {{- with .Values.dnsPolicy | default (and .Values.hostNetwork "ClusterFirstWithHostNet") }}
  dnsPolicy: {{ . }}
  {{- end }}
  {{- range $key := list "hostNetwork" "dnsConfig" "priorityClassName" "schedulerName" "runtimeClassName" "nodeSelector" "tolerations" "hostAliases" "initContainers" }}
  {{- with get $.Values $key }}
  {{ dict $key . | toYaml | nindent 2 | trim }}
  {{- end }}
  {{- end }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- /* Without a selector Kubernetes would not count any pods. */}}
    {{- $own := dict "labelSelector" (dict "matchLabels" (include "cofre.selector" $ | fromYaml)) }}
    {{- range . }}
    {{- list (ternary . (merge dict . $own) (hasKey . "labelSelector")) | toYaml | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- if or .Values.affinity .Values.podAntiAffinityPreset }}
  affinity:
    {{- if .Values.affinity }}
    {{- toYaml .Values.affinity | nindent 4 }}
    {{- else if eq .Values.podAntiAffinityPreset "hard" }}
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "cofre.selector" . | nindent 14 }}
    {{- else if eq .Values.podAntiAffinityPreset "soft" }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "cofre.selector" . | nindent 16 }}
        - weight: 50
          podAffinityTerm:
            topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels: {{- include "cofre.selector" . | nindent 16 }}
    {{- end }}
  {{- end }}
  containers:
    - name: cofre
      image: {{ include "cofre.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      # Adds new nodes, and nodes that have lost their volume, to the cluster.
      command: [/usr/local/bin/cofre-pod, {{ toYaml $name }}]
      args:
        - --name=$(POD_NAME)
        - --data-dir=/var/lib/cofre/data
        - --listen-client-urls={{ $client }}://0.0.0.0:2379
        - --listen-peer-urls={{ $peer }}://0.0.0.0:2380
        - --advertise-client-urls={{ $client }}://$(POD_NAME).{{ include "cofre.domain" . }}:2379
        - --initial-advertise-peer-urls={{ $peer }}://$(POD_NAME).{{ include "cofre.domain" . }}:2380
        - --initial-cluster-token={{ .Values.clusterToken | default (printf "%s/%s" .Release.Namespace .Release.Name) }}
        - --initial-cluster-state=new
        {{- /* Defaults are omitted, because a flag overrides the user's variable. */}}
        {{- if ne .Values.logLevel "info" }}
        - --log-level={{ .Values.logLevel }}
        {{- end }}
        {{- if ne (.Values.autoCompactionMode | default "periodic") "periodic" }}
        - --auto-compaction-mode={{ .Values.autoCompactionMode }}
        {{- end }}
        {{- with .Values.autoCompactionRetention }}
        - --auto-compaction-retention={{ . }}
        {{- end }}
        {{- if include "cofre.hasMetricsPort" . }}
        # Health and metrics without TLS; no keys and no values.
        - --listen-metrics-urls=http://0.0.0.0:2381
        {{- end }}
        {{- with printf "%s%s" (include "cofre.tlsFlags" .) (include "cofre.tokenFlag" .) | trim }}
        {{- . | nindent 8 }}
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ . | quote }}
        {{- end }}
      env:
        {{- /* Server-side apply rejects duplicate names. */}}
        {{- $names := dict }}
        {{- range .Values.extraEnvVars }}{{ $_ := set $names .name true }}{{ end }}
        {{- range include "cofre.nodeEnvironment" . | fromYamlArray }}
        {{- if not (hasKey $names .name) }}{{ list . | toYaml | nindent 8 }}{{ end }}
        {{- end }}
        {{- with .Values.extraEnvVars }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- $secrets := compact (list .Values.extraEnvVarsSecret (ternary $start.existingSecret "" $start.enabled)) }}
      {{- if or .Values.extraEnvVarsCM $secrets }}
      envFrom:
        {{- with .Values.extraEnvVarsCM }}
        - configMapRef: { name: {{ toYaml . }} }
        {{- end }}
        {{- range $secrets }}
        - secretRef: { name: {{ toYaml . }} }
        {{- end }}
      {{- end }}
      ports:
        - { name: client, containerPort: 2379, protocol: TCP }
        - { name: peer, containerPort: 2380, protocol: TCP }
        {{- if include "cofre.hasMetricsPort" . }}
        - { name: metrics, containerPort: 2381, protocol: TCP }
        {{- end }}
      lifecycle:
        preStop:
          exec:
            # A pod beyond the number of replicas leaves the cluster.
            command: [/usr/local/bin/cofre-stop, {{ toYaml $name }}, {{ max 5 (sub .Values.terminationGracePeriodSeconds 15) | quote }}, {{ quote $extraSeconds }}]
      # A node answers once it has met a majority, which may take as long as
      # the slowest volume, or as a backup takes to be restored. A restart would
      # begin anew, so there is practically no limit.
      startupProbe: {{- include "cofre.probe" (list . "startup" (dict "path" "/livez" "port" $probed) (dict "periodSeconds" 2 "timeoutSeconds" 8 "failureThreshold" 1000000000)) | nindent 8 }}
      livenessProbe: {{- include "cofre.probe" (list . "liveness" (dict "path" "/livez" "port" $probed) (dict "periodSeconds" 10 "timeoutSeconds" 8 "failureThreshold" 6)) | nindent 8 }}
      readinessProbe: {{- include "cofre.probe" (list . "readiness" (dict "path" $ready "port" $probed) (dict "periodSeconds" 5 "timeoutSeconds" 8 "failureThreshold" 2)) | nindent 8 }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      {{- with include "cofre.containerSecurityContext" . }}
      securityContext: {{- . | nindent 8 }}
      {{- end }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/cofre }
        - { name: kubernetes, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
        {{- range compact (splitList "\n" $folders) }}
        {{- $side := splitList " " . | first }}
        - { name: {{ $side }}-certificates, mountPath: /certificates/{{ $side }}, readOnly: true }
        {{- end }}
        {{- if include "cofre.s3Environment" . }}
        - { name: s3-ca, mountPath: /certificates/s3, readOnly: true }
        {{- end }}
        {{- if $mountsBackups }}
        - { name: snapshot, mountPath: /snapshot, readOnly: true }
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
    {{- with .Values.sidecars }}{{ toYaml . | nindent 4 }}{{ end }}
  volumes:
    # What cofre-pod and cofre-stop need to ask the API server.
    - name: kubernetes
      projected:
        defaultMode: 0440
        sources:
          - serviceAccountToken: { path: token, expirationSeconds: 3600 }
          - configMap:
              name: kube-root-ca.crt
              items: [{ key: ca.crt, path: ca.crt }]
          - downwardAPI:
              items: [{ path: namespace, fieldRef: { apiVersion: v1, fieldPath: metadata.namespace } }]
    {{- range compact (splitList "\n" $folders) }}
    {{- $words := splitList " " . }}
    - name: {{ first $words }}-certificates
      secret: { secretName: {{ last $words | toYaml }}, defaultMode: 0440 }
    {{- end }}
    {{- if include "cofre.s3Environment" . }}
    {{- include "cofre.s3Volume" . | nindent 4 }}
    {{- end }}
    {{- if $mountsBackups }}
    - name: snapshot
      persistentVolumeClaim: { claimName: {{ toYaml $start.existingClaim }}, readOnly: true }
    {{- end }}
    {{- if not .Values.persistence.enabled }}
    - { name: data, emptyDir: {} }
    {{- end }}
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end -}}
