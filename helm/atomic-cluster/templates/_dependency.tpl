{{/* Fails with a remedy if a parent chart uses this chart in a way that cannot be installed. */}}
{{- define "atomic-cluster.checkDependency" -}}
{{- /* Both of our charts record their names in .Release, a map that all dependencies share. */}}
{{- $name := include "atomic-cluster.name" . }}
{{- if hasKey .Release (print "atomicraft/" $name) }}
  {{- fail (printf "two charts of this release use the name %s: give each atomic-operator and atomic-cluster dependency its own fullnameOverride" $name) }}
{{- end }}
{{- $_ := set .Release (print "atomicraft/" $name) true }}
{{- if not (or .Chart.IsRoot (.Capabilities.APIVersions.Has "atomicraft.dev/v1alpha1")) }}
  {{- $isConnected := lookup "v1" "Namespace" "" "kube-system" }}
  {{- $crd := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "atomicclusters.atomicraft.dev" }}
  {{- if and $isConnected (not $crd) }}
    {{- fail (printf "the AtomicCluster CRD is not installed: install the operator first. If it is part of this release, install with the dependency %s disabled, and enable it in an upgrade" .Chart.Name) }}
  {{- end }}
{{- end }}
{{- end }}
