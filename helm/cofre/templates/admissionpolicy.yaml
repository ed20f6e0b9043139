{{- include "cofre.settle" . -}}
{{- if (.Values.admissionPolicy).enabled }}
{{- if not (include "cofre.hasReconciler" .) }}
{{- fail "admissionPolicy.enabled requires reconciler.enabled and an image of version 0.8 or later" }}
{{- end }}
{{- $set := include "cofre.name" . }}
{{- $name := printf "%s.%s" $set .Release.Namespace }}
{{- $account := printf "system:serviceaccount:%s:%s" .Release.Namespace $set }}
{{- $remedy := printf "kubectl -n %s annotate --overwrite statefulset %s cofre/scale-down=" .Release.Namespace $set }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ toYaml $name }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ toYaml .Release.Namespace }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: {{ list $set | toJson }}
        scope: Namespaced
  variables:
    # A Scale object omits a number that is 0.
    - { name: before, expression: "has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0" }
    - { name: after, expression: "has(object.spec.replicas) ? object.spec.replicas : 0" }
  validations:
    # Without replicas, the pods stop and remain members.
    - expression: >-
        variables.after == 0 || variables.after >= variables.before ||
        request.userInfo.username in ['{{ $account }}-reconciler', '{{ $account }}-rollback']
      messageExpression: >-
        'members must leave before their pods are deleted; use helm upgrade, or run: {{ $remedy }}'
        + string(variables.before) + ':' + string(variables.after)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ toYaml $name }}
  labels: {{- include "cofre.labels" . | nindent 4 }}
  {{- include "cofre.annotations" (list . dict) }}
spec:
  policyName: {{ toYaml $name }}
  validationActions: [Deny]
{{- end }}
