{{- define "atomic-operator.image" -}}
{{ required "image.repository is not set, and there is no default image: use `npm run deploy -- --registry HOST/NAME`, or set image.repository and image.tag to an image that you built" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "atomic-operator.podSecurityContext" -}}
{{- $context := .Values.podSecurityContext }}
{{- if .Values.platformAssignedUID }}
  {{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{/* Fields that the operator's pods and the test pod share. */}}
{{- define "atomic-operator.podSettings" -}}
securityContext: {{- include "atomic-operator.podSecurityContext" . | nindent 2 }}
{{- $secrets := .Values.image.pullSecrets | default list }}
{{- range (.Values.global).imagePullSecrets }}
  {{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with uniq $secrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $field := list "priorityClassName" "runtimeClassName" "schedulerName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* The watched namespaces, separated by commas. Empty for all namespaces. */}}
{{- define "atomic-operator.watched" -}}
{{- if and .Values.watchNamespace .Values.watchNamespaces }}
  {{- fail "watchNamespace and watchNamespaces are both set: add the name to watchNamespaces, and set watchNamespace to ''" }}
{{- end }}
{{- .Values.watchNamespace | default (join "," .Values.watchNamespaces) }}
{{- end }}

{{/*
The watched namespaces that get a Role, separated by commas. Those of a list that are missing or
being deleted are left out, because they would fail the whole release. If none is found, as in
`helm template`, none is left out. The release's namespace may be created after rendering.
*/}}
{{- define "atomic-operator.granted" -}}
{{- $found := list }}
{{- $isLive := false }}
{{- range .Values.watchNamespaces }}
  {{- $phase := lookup "v1" "Namespace" "" . | dig "status" "phase" "" }}
  {{- if $phase }}{{ $isLive = true }}{{ end }}
  {{- if or (eq $phase "Active") (eq . $.Release.Namespace) }}{{ $found = append $found . }}{{ end }}
{{- end }}
{{- if and $isLive $found }}{{ join "," $found }}{{ else }}{{ include "atomic-operator.watched" . }}{{ end }}
{{- end }}

{{/*
Prefix of the names of cluster-scoped objects. Only operators that watch different namespaces can
coexist, so only their names need the release's namespace, which kustomize could not replace.
*/}}
{{- define "atomic-operator.clusterPrefix" -}}
{{ include "atomic-operator.watched" . | empty | ternary "atomicraft" .Release.Namespace }}-{{ include "atomic-operator.fullname" . }}
{{- end }}

{{/*
Takes the chart's schema revision, and fails if an installed CRD has a higher one: the API server
drops fields that a CRD does not define.
*/}}
{{- define "atomic-operator.rejectCrdDowngrade" -}}
{{- $revision := . }}
{{- range list "atomicclusters" "atomicclusterrecoveries" "atomicbackups" }}
  {{- $live := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (print . ".atomicraft.dev") }}
  {{- range dig "spec" "versions" list $live }}
    {{- $installed := dig "schema" "openAPIV3Schema" "title" "" . | trimPrefix "Schema revision " | atoi }}
    {{- if gt $installed $revision }}
      {{- fail (printf "the installed CRDs (schema revision %d) are newer than this chart's (%d), and replacing them would drop newer fields from every AtomicCluster: keep them with --set crds.enabled=false, and in an upgrade keep your settings with --reset-then-reuse-values" $installed $revision) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Whether the release installs the guard policies, "true" or "false". */}}
{{- define "atomic-operator.guarded" -}}
{{- $enabled := toString .Values.guardPolicies.enabled -}}
{{- if and (eq $enabled "Auto") .Values.watchNamespace }}
  {{- fail "with watchNamespace, set guardPolicies.enabled to true or false. true installs the admission policies, which needs permission to create cluster-scoped objects. Set false only if you lack it, or if another release has installed them: without them, nothing refuses the deletion of the CRDs or a change of the sequences' destination, and the operator may change any Secret of the namespace" }}
{{- end }}
{{- ne $enabled "false" -}}
{{- end }}

{{/* Lets the operator check that approval permissions are enforced. */}}
{{- define "atomic-operator.guardRules" -}}
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [atomicraft-recovery-approvals]
  verbs: [get]
{{- end }}

{{/* Permissions of the operator in watched namespaces. It cannot list or watch Secrets. */}}
{{- define "atomic-operator.rules" -}}
- apiGroups: [atomicraft.dev]
  resources: [atomicclusters]
  verbs: [get, list, watch]
- apiGroups: [atomicraft.dev]
  resources: [atomicclusters/status]
  verbs: [patch]
# The verb approve is reserved for administrators.
- apiGroups: [atomicraft.dev]
  resources: [atomicclusterrecoveries]
  verbs: [get, list, watch, create]
- apiGroups: [atomicraft.dev]
  resources: [atomicclusterrecoveries/status]
  verbs: [patch]
# The operator creates and labels the scheduled backups, and deletes their old objects.
- apiGroups: [atomicraft.dev]
  resources: [atomicbackups]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [atomicraft.dev]
  resources: [atomicbackups/status]
  verbs: [patch]
# Jobs take and restore backups, and inspect the volume of a member whose pod cannot run.
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, list, create, patch, delete]
# Required to set blockOwnerDeletion if the API server enforces owner reference permissions.
- apiGroups: [atomicraft.dev]
  resources: [atomicclusters/finalizers]
  verbs: [update]
# To change the volume size, the operator deletes the StatefulSet (keeping its pods) and recreates
# it.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [apps]
  resources: [controllerrevisions]
  verbs: [get]
- apiGroups: ['']
  resources: [services, serviceaccounts, configmaps]
  verbs: [get, list, watch, create, patch, delete]
# The operator creates pods only in dry runs, to check a pod template before it restarts a member.
- apiGroups: ['']
  resources: [pods]
  verbs: [get, list, watch, create, patch, delete]
# Only events tell why a volume is not provisioned or mounted.
- apiGroups: ['']
  resources: [events]
  verbs: [list]
- apiGroups: ['']
  resources: [pods/eviction]
  verbs: [create]
# A restore fills the first claim before the StatefulSet exists.
- apiGroups: ['']
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
# An admission policy confines patch and delete to the Secrets of users, which the operator creates.
- apiGroups: ['']
  resources: [secrets]
  verbs: [get, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
# Used only if the Prometheus operator is installed.
- apiGroups: [monitoring.coreos.com]
  resources: [servicemonitors]
  verbs: [get, create, patch, delete]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
{{- end }}
