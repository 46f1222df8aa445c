# The operator is ready once the AtomicCluster CRD is served and its caches have synced. This pod
# has another name label, so that the Service and the PodDisruptionBudget do not select it.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "atomic-operator.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  {{- $labels := include "atomic-operator.podLabels" . | fromYaml }}
  {{- $_ := set $labels "app.kubernetes.io/name" "atomic-operator-test" }}
  {{- $_ := set $labels "app.kubernetes.io/component" "test" }}
  labels: {{- toYaml $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- range $key, $value := .Values.podAnnotations }}
    {{- if not (hasPrefix "prometheus.io/" $key) }}
    {{ $key }}: {{ quote $value }}
    {{- end }}
    {{- end }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "atomic-operator.podSettings" . | nindent 2 }}
  {{- with .Values.affinity.nodeAffinity }}
  affinity:
    nodeAffinity: {{- toYaml . | nindent 6 }}
  {{- end }}
  containers:
    - name: test
      image: {{ include "atomic-operator.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      {{- with .Values.env }}
      env: {{- toYaml . | nindent 8 }}
      {{- end }}
      command:
        - node
        - -e
        - |
          // A Service becomes reachable shortly after its pod is ready.
          const url = 'http://{{ include "atomic-operator.fullname" . }}-metrics:8081/readyz';
          const endsAt = Date.now() + 30_000;
          const isReady = async () => {
            try {
              const response = await fetch(url);
              console.log(response.status, await response.text());
              return response.ok;
            } catch (error) {
              console.log(String(error.cause ?? error));
              return false;
            }
          };
          const poll = async () => {
            if (await isReady()) process.exit(0);
            if (Date.now() > endsAt) process.exit(1);
            setTimeout(poll, 1_000);
          };
          poll();
      resources: {{- toYaml .Values.resources | nindent 8 }}
      securityContext: {{- toYaml .Values.securityContext | nindent 8 }}
