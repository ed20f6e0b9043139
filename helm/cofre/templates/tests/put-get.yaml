{{- include "cofre.settle" . -}}
{{- $script := `value=$(date +%s)
etcdctl put helm-test "$value"
test "$(etcdctl get helm-test --print-value-only)" = "$value"
etcdctl del helm-test` -}}
{{- /* A standby rejects writes. A linearizable read shows that it is in contact with the main site. */ -}}
{{- if .Values.standbyOf }}{{ $script = "etcdctl get helm-test" }}{{ end -}}
{{- $pod := include "cofre.clientPod" (dict "context" . "name" "test" "command" (list "sh" "-ec" $script)) | fromYaml -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "cofre.name" . }}-test
  namespace: {{ toYaml $.Release.Namespace }}
  labels: {{- toYaml $pod.metadata.labels | nindent 4 }}
  {{- include "cofre.annotations" (list . (merge (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") ($pod.metadata.annotations | default dict))) }}
spec: {{- toYaml $pod.spec | nindent 2 }}
