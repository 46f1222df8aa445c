{{- include "atomic-cluster.checkDependency" . }}
{{- $size := include "atomic-cluster.size" . | fromYaml }}
{{- $spec := omit .Values "enabled" "nameOverride" "fullnameOverride" "commonLabels" "annotations" "test" "global" "replicas" }}
{{- $annotations := deepCopy (.Values.annotations | default dict) }}
{{- with $size.value }}
  {{- $_ := set $annotations "atomicraft.dev/helm-replicas-value" . }}
{{- end }}
{{- if hasKey $size "replicas" }}
  {{- $_ := set $spec "replicas" $size.replicas }}
  {{- $_ := set $annotations "atomicraft.dev/helm-sets-replicas" "true" }}
{{- end -}}
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: {{ include "atomic-cluster.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: atomic-cluster
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
    helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
    {{- $labels := include "atomic-cluster.commonLabels" . | fromYaml }}
    {{- with omit (mergeOverwrite $labels (dig "commonMetadata" "labels" dict .Values.AsMap)) "helm.sh/chart" }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec: {{- toYaml $spec | nindent 2 }}
