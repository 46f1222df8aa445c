{{- if .Values.shareImageName }}
{{- range include "atomic-operator.granted" . | splitList "," | compact }}
---
# The chart atomic-cluster reads this to run its test with the installed image.
apiVersion: v1
kind: ConfigMap
metadata:
  name: atomicraft-image
  namespace: {{ toYaml . }}
  labels: {{- include "atomic-operator.labels" $ | nindent 4 }}
  annotations:
    # Makes kustomize omit this object, which it would move and leave with the old image.
    config.kubernetes.io/local-config: "true"
data:
  image: {{ include "atomic-operator.image" $ }}
{{- end }}
{{- end }}
