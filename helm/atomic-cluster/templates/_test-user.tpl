{{/* The user of the test pod: by default the first that has a password and may write. May be empty. */}}
{{- define "atomic-cluster.testUser" -}}
{{- $user := .Values.test.user }}
{{- range dig "users" (list (dict "name" "default")) .Values.AsMap }}
  {{- $mayWrite := ne (.access | default "ReadWrite") "ReadOnly" }}
  {{- if and (not $user) $mayWrite (dig "passwordKeys" (list "password") .) }}
    {{- $user = .name }}
  {{- end }}
{{- end }}
{{- $user }}
{{- end }}
