{{/* The operator's image, from the ConfigMap of its chart. Empty if there is none. */}}
{{- define "atomic-cluster.operatorImage" -}}
{{- $shared := lookup "v1" "ConfigMap" .Release.Namespace "atomicraft-image" }}
{{- if not $shared }}{{ $shared = lookup "v1" "ConfigMap" "kube-public" "atomicraft-image" }}{{ end }}
{{- dig "data" "image" "" $shared }}
{{- end }}

{{/* The image of the test pod: by default that of the servers. Empty if it is unknown. */}}
{{- define "atomic-cluster.testImage" -}}
{{- $server := .Values.image | default dict }}
{{- $version := .Values.version }}
{{- if .Values.test.image }}
  {{- .Values.test.image }}
{{- else if and $server.repository $server.digest }}
  {{- printf "%s@%s" $server.repository $server.digest }}
{{- else if and $server.repository $version }}
  {{- printf "%s:%s" $server.repository $version }}
{{- else }}
  {{- $operator := include "atomic-cluster.operatorImage" . }}
  {{- $tagged := regexReplaceAll "@.*$" $operator "" }}
  {{- $tag := regexFind "[^:]*$" $tagged }}
  {{- $repository := regexReplaceAll ":[^:/]*$" $tagged "" }}
  {{- /* Any other version than the operator's is in the repository that the cluster has kept. */}}
  {{- $isOperators := eq (toString $version) $tag }}
  {{- with $server.digest }}{{ $isOperators = hasSuffix . $operator }}{{ end }}
  {{- if and $operator (not $isOperators) }}
    {{- $live := lookup "atomicraft.dev/v1alpha1" "AtomicCluster" .Release.Namespace (include "atomic-cluster.name" .) }}
    {{- $repository = dig "status" "imageRepository" $repository $live }}
    {{- $tag = dig "status" "version" $tag $live }}
  {{- end }}
  {{- $repository = $server.repository | default $repository }}
  {{- if not $operator }}
  {{- else if $server.digest }}
    {{- printf "%s@%s" $repository $server.digest }}
  {{- else if or $server.repository $version }}
    {{- printf "%s:%s" $repository ($version | default $tag) }}
  {{- else }}
    {{- $operator }}
  {{- end }}
{{- end }}
{{- end }}
