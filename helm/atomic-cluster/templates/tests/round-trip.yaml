{{- $image := include "atomic-cluster.testImage" . }}
{{- if $image }}
{{- $name := include "atomic-cluster.name" . }}
{{- $inherited := include "atomic-cluster.testPod" . | fromYaml }}
{{- $user := include "atomic-cluster.testUser" . }}
{{- $certificate := .Values.test.tlsSecretName }}
{{- /* An anonymous caller needs plaintext. */}}
{{- $mayUseTls := or $user $certificate }}
# Runs a write, a matching compare-exchange and a mismatching one through the client Service, with
# the credentials of a user.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: atomic-cluster-test
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/component: test
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: {{ .Release.Service }}
    # The cluster's NetworkPolicy allows pods with this label.
    atomicraft.dev/cluster: {{ $name }}
    {{- with $inherited.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- with $inherited.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: false
  {{- toYaml $inherited.spec | nindent 2 }}
  containers:
    - name: test
      image: {{ quote $image }}
      {{- toYaml $inherited.container | nindent 6 }}
      env:
        {{- with $inherited.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if $user }}
        - name: ATOMIC_URL
          valueFrom:
            secretKeyRef:
              name: {{ $name }}-user-{{ $user }}
              key: grpc-uri
        {{- else }}
        - name: ATOMIC_CONF
          valueFrom:
            configMapKeyRef:
              name: {{ $name }}-connection
              key: ATOMIC_CONF
        {{- end }}
        {{- if $mayUseTls }}
        # The operator chooses the TLS mode. This key exists only if the cluster has TLS.
        - name: ATOMIC_TLS_SERVER_NAMES
          valueFrom:
            configMapKeyRef:
              name: {{ $name }}-connection
              key: ATOMIC_TLS_SERVER_NAMES
              optional: true
        {{- end }}
      command:
        - sh
        - -ec
        - |
          {{- if $mayUseTls }}
          if [ -n "$ATOMIC_TLS_SERVER_NAMES" ]; then
            # The Secret may be newer than this pod.
            until [ -s /etc/atomicraft/tls/ca.crt ]; do sleep 1; done
            {{- if $certificate }}
            export ATOMIC_TLS_PATH=/etc/atomicraft/tls
            {{- else }}
            export ATOMIC_TLS_CA_FILE=/etc/atomicraft/tls/ca.crt
            {{- end }}
          fi
          {{- end }}
          atomic exchange 9007199254740991 1 --timeout-ms=60000
          atomic cas 9007199254740991 1 2 --timeout-ms=60000
          test "$(atomic get 9007199254740991 --timeout-ms=60000)" = 2
          # A mismatch has exit code 5. Any other exit code fails the test.
          code=0
          atomic cas 9007199254740991 1 3 --timeout-ms=60000 || code=$?
          test "$code" = 5
      {{- if $mayUseTls }}
      volumeMounts:
        - name: tls
          mountPath: /etc/atomicraft/tls
          readOnly: true
  volumes:
    - name: tls
      secret:
        secretName: {{ $certificate | default (.Values.tls | default dict).secretName | default (printf "%s-issued-tls" $name) }}
        {{- if not $certificate }}
        optional: true
        # Only the CA: the members' key would make this pod an administrator.
        items:
          - key: ca.crt
            path: ca.crt
        {{- end }}
      {{- end }}
{{- end }}
