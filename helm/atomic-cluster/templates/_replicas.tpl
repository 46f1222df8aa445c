{{/*
Decides how the release sets spec.replicas, which `kubectl scale` also changes. Helm's server-side
apply rejects a manifest that disagrees with another field manager, so the chart applies the value
`replicas` only when it changes, and otherwise keeps the current size.

Returns YAML with:
  value     the value `replicas`, or that of the previous revision if it is omitted
  replicas  spec.replicas of the manifest; absent if the manifest omits the field
*/}}
{{- define "atomic-cluster.size" -}}
{{- $name := include "atomic-cluster.name" . }}
{{- /* Empty if Helm is not connected to an API server, as in `helm template`. */}}
{{- $clusters := lookup "atomicraft.dev/v1alpha1" "AtomicCluster" .Release.Namespace "" }}
{{- $live := dict }}
{{- range $clusters.items }}
  {{- if eq .metadata.name $name }}{{ $live = . }}{{ end }}
{{- end }}
{{- $previous := dig "metadata" "annotations" "atomicraft.dev/helm-replicas-value" "" $live }}
{{- $wasSet := dig "metadata" "annotations" "atomicraft.dev/helm-sets-replicas" "" $live }}
{{- $value := ternary (toString .Values.replicas) $previous (hasKey .Values "replicas") }}
value: {{ quote $value }}
{{- if and $clusters (not $live) (eq $value "3") }}
  {{- /* The CRD's default. A revision that omits the field can always be rolled back to. */}}
{{- else if ne $value $previous }}
replicas: {{ $value }}
{{- else if $wasSet }}
  {{- /* Removing the field from the manifest could reset it to the default. */}}
replicas: {{ $live.spec.replicas }}
{{- end }}
{{- end }}
