{{/* The operator's image, from the ConfigMap of its chart. Empty if there is none. */}}
{{- define "cluster.operatorImage" -}}
{{- $shared := lookup "v1" "ConfigMap" .Release.Namespace "atomicraft-image" }}
{{- if not $shared }}{{ $shared = lookup "v1" "ConfigMap" "kube-public" "atomicraft-image" }}{{ end }}
{{- dig "data" "image" "" $shared }}
{{- end }}

{{/* The image of the test pod: by default that of the servers. Empty if it is unknown. */}}
{{- define "cluster.testImage" -}}
{{- $server := .Values.image | default dict }}
{{- $version := .Values.version }}
{{- if .Values.test.image }}
  {{- .Values.test.image }}
{{- else if and $server.repository $server.digest }}
  {{- printf "%s@%s" $server.repository $server.digest }}
{{- else if and $server.repository $version }}
  {{- printf "%s:%s" $server.repository $version }}
{{- else }}
  {{- $operator := include "cluster.operatorImage" . }}
  {{- $tagged := regexReplaceAll "@.*$" $operator "" }}
  {{- $repository := $server.repository | default (regexReplaceAll ":[^:/]*$" $tagged "") }}
  {{- if not $operator }}
  {{- else if $server.digest }}
    {{- printf "%s@%s" $repository $server.digest }}
  {{- else if or $server.repository $version }}
    {{- printf "%s:%s" $repository ($version | default (regexFind "[^:]*$" $tagged)) }}
  {{- else }}
    {{- $operator }}
  {{- end }}
{{- end }}
{{- end }}
