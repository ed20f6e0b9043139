{{/* Normalizes the values in place. Takes a list: the context, and a map with the values.
- Helm reads every number in a file as a float, and would write 1000000 as 1e+06.
- A string may be a template, as in Bitnami's charts: parents of this chart name
  secrets after the release. Only a string that refers to a Helm object is
  a template. Templates of Prometheus, Vault and others also have braces, and are not
  changed. */}}
{{- define "cofre.read" -}}
{{- $context := index . 0 -}}
{{- $map := index . 1 -}}
{{- range $key, $value := $map -}}
{{- $read := dict -}}
{{- include "cofre.readOne" (list $context $value $read) -}}
{{- $_ := set $map $key $read.value -}}
{{- end -}}
{{- end -}}

{{/* Takes a list: the context, a value, and a dict that receives it as "value". */}}
{{- define "cofre.readOne" -}}
{{- $context := index . 0 -}}
{{- $value := index . 1 -}}
{{- $read := index . 2 -}}
{{- $_ := set $read "value" $value -}}
{{- if kindIs "map" $value -}}
{{- include "cofre.read" (list $context $value) -}}
{{- else if kindIs "slice" $value -}}
{{- $all := list -}}
{{- range $value -}}
{{- $each := dict -}}
{{- include "cofre.readOne" (list $context . $each) -}}
{{- $all = append $all $each.value -}}
{{- end -}}
{{- $_ := set $read "value" $all -}}
{{- else if and (kindIs "float64" $value) (eq (floor $value) $value) -}}
{{- $_ := set $read "value" (int64 $value) -}}
{{- else if and (kindIs "string" $value) (include "cofre.isTemplate" $value) -}}
{{- $_ := set $read "value" (tpl $value $context) -}}
{{- end -}}
{{- end -}}

{{- define "cofre.isTemplate" -}}
{{- $helms := `\{\{[^}]*(\.(Release|Values|Chart|Capabilities|Template)\b|\b(include|tpl) )` -}}
{{- $braces := "\\{\\{-? *[`\"]\\{\\{" -}}
{{- if or (regexMatch $helms .) (regexMatch $braces .) }}yes{{ end -}}
{{- end -}}
