{{- define "atomic-cluster.name" -}}
{{ .Values.fullnameOverride | default .Values.nameOverride | default .Release.Name }}
{{- end }}

{{/* The user's labels for the objects of this chart, without the keys that the chart sets. */}}
{{- define "atomic-cluster.commonLabels" -}}
{{- $labels := dict }}
{{- range list (.Values.global).commonLabels .Values.commonLabels }}
  {{- range $key, $value := . }}{{ $_ := set $labels $key (toString $value) }}{{ end }}
{{- end }}
{{- omit $labels "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/managed-by" | toYaml }}
{{- end }}
