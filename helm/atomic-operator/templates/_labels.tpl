{{/* The name ignores aliases and overrides, because the clusters' NetworkPolicies select it. */}}
{{- define "atomic-operator.selector" -}}
app.kubernetes.io/name: atomic-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "atomic-operator.ownLabels" -}}
{{ include "atomic-operator.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/component: operator
app.kubernetes.io/part-of: atomicraft
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end }}

{{/* The user's labels for all objects, without the keys that the chart sets. May be empty. */}}
{{- define "atomic-operator.commonLabels" -}}
{{- $labels := dict }}
{{- range list (.Values.global).commonLabels .Values.commonLabels }}
  {{- range $key, $value := . }}{{ $_ := set $labels $key (toString $value) }}{{ end }}
{{- end }}
{{- range include "atomic-operator.ownLabels" . | fromYaml | keys }}{{ $_ := unset $labels . }}{{ end }}
{{- with $labels }}{{ toYaml . }}{{ end }}
{{- end }}

{{- define "atomic-operator.labels" -}}
{{ include "atomic-operator.ownLabels" . }}
{{- with include "atomic-operator.commonLabels" . }}{{ nindent 0 . }}{{ end }}
{{- end }}

{{- define "atomic-operator.podLabels" -}}
{{- $common := include "atomic-operator.commonLabels" . | fromYaml }}
{{- merge (include "atomic-operator.ownLabels" . | fromYaml) .Values.podLabels $common | toYaml }}
{{- end }}
