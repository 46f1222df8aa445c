# The operator is ready once the AtomicCluster CRD is served and its caches have synced. This pod
# omits the operator's labels so that the Service and the PodDisruptionBudget do not select it.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: atomic-operator-test
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {{- include "operator.podSecurityContext" . | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: test
      image: {{ include "operator.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        - node
        - -e
        - |
          // A Service becomes reachable shortly after its pod is ready.
          const url = 'http://{{ .Release.Name }}-metrics:8081/readyz';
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
      securityContext: {{- toYaml .Values.securityContext | nindent 8 }}
