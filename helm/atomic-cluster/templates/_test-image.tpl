{{/*
The image that the cluster gets by default: the operator's, if its chart has a ConfigMap in this
namespace, or else the one that the cluster already runs. Empty if there is neither.
*/}}
{{- define "atomic-cluster.defaultImage" -}}
{{- $shared := lookup "v1" "ConfigMap" .Release.Namespace "atomicraft-image" }}
{{- $status := lookup "atomicraft.dev/v1alpha1" "AtomicCluster" .Release.Namespace (include "atomic-cluster.name" .) | dig "status" dict }}
{{- if $shared }}
  {{- dig "data" "image" "" $shared }}
{{- else if and $status.imageRepository $status.version }}
  {{- printf "%s:%s" $status.imageRepository $status.version }}
{{- end }}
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
  {{- $default := include "atomic-cluster.defaultImage" . }}
  {{- $tagged := regexReplaceAll "@.*$" $default "" }}
  {{- $tag := regexFind "[^:]*$" $tagged }}
  {{- $repository := regexReplaceAll ":[^:/]*$" $tagged "" }}
  {{- /* Any other version than the default one is in the repository that the cluster has kept. */}}
  {{- $isDefault := eq (toString $version) $tag }}
  {{- with $server.digest }}{{ $isDefault = hasSuffix . $default }}{{ end }}
  {{- if and $default (not $isDefault) }}
    {{- $live := lookup "atomicraft.dev/v1alpha1" "AtomicCluster" .Release.Namespace (include "atomic-cluster.name" .) }}
    {{- $repository = dig "status" "imageRepository" $repository $live }}
    {{- $tag = dig "status" "version" $tag $live }}
  {{- end }}
  {{- $repository = $server.repository | default $repository }}
  {{- if not $default }}
  {{- else if $server.digest }}
    {{- printf "%s@%s" $repository $server.digest }}
  {{- else if or $server.repository $version }}
    {{- printf "%s:%s" $repository ($version | default $tag) }}
  {{- else }}
    {{- $default }}
  {{- end }}
{{- end }}
{{- end }}
