---
# Source: atomic-cluster/templates/cluster.yaml
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-cluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-cluster-0.9.0
  annotations:
    atomicraft.dev/helm-replicas-value: "5"
    atomicraft.dev/helm-sets-replicas: "true"
spec:
  backup:
    destination:
      s3:
        region: eu-central-1
        secretName: s3-credentials
        url: s3://backups/counters
    retention:
      count: 12
      daily: 32
      hourly: 24
    schedule: '*/5 * * * *'
  bootstrap:
    policy: RestoreIfPresent
  disruption:
    spread:
      hosts: Required
      zones: Preferred
  memberLossGracePeriod: 10m
  networkPolicy:
    allowedSources:
    - podSelector:
        matchLabels:
          app: shop
    - podSelector:
        matchLabels:
          app: reports
    metricsSources:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  pod:
    resources:
      limits:
        memory: 2Gi
      requests:
        cpu: "1"
        memory: 1Gi
  replicas: 5
  sequences:
  - keyspace: shop
    prefix: orders
    step: 1000000
  - keyspace: shop
    prefix: 'fence:'
    step: 1000000
  storage:
    size: 20Gi
  tls: {}
  users:
  - limits:
      connections: 200
      memory: 256Mi
    name: shop
  - access: ReadOnly
    keyspace: shop
    limits:
      connections: 20
    name: reports
---
# Source: atomic-cluster/templates/tests/round-trip.yaml
# Runs a write, a matching compare-exchange and a mismatching one through the client Service, with
# the credentials of a user.
apiVersion: v1
kind: Pod
metadata:
  name: release-test
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-cluster-test
    app.kubernetes.io/instance: release
    app.kubernetes.io/component: test
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    # The cluster's NetworkPolicy allows pods with this label.
    atomicraft.dev/cluster: release
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: release
  automountServiceAccountToken: false
  securityContext:
    fsGroup: 65532
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: "registry.example/atomicraft:1.0.0"
      imagePullPolicy: IfNotPresent
      resources:
        limits:
          memory: 2Gi
        requests:
          cpu: 10m
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      env:
        - name: ATOMIC_URL
          valueFrom:
            secretKeyRef:
              name: release-user-shop
              key: grpc-uri
        # The operator chooses the TLS mode. This key exists only if the cluster has TLS.
        - name: ATOMIC_TLS_SERVER_NAMES
          valueFrom:
            configMapKeyRef:
              name: release-connection
              key: ATOMIC_TLS_SERVER_NAMES
              optional: true
      command:
        - sh
        - -ec
        - |
          if [ -n "$ATOMIC_TLS_SERVER_NAMES" ]; then
            # The Secret may be newer than this pod.
            until [ -s /etc/atomicraft/tls/ca.crt ]; do sleep 1; done
            export ATOMIC_TLS_CA_FILE=/etc/atomicraft/tls/ca.crt
          fi
          atomic exchange 9007199254740991 1 --timeout-ms=60000
          atomic cas 9007199254740991 1 2 --timeout-ms=60000
          test "$(atomic get 9007199254740991 --timeout-ms=60000)" = 2
          # A mismatch has exit code 5. Any other exit code fails the test.
          code=0
          atomic cas 9007199254740991 1 3 --timeout-ms=60000 || code=$?
          test "$code" = 5
      volumeMounts:
        - name: tls
          mountPath: /etc/atomicraft/tls
          readOnly: true
  volumes:
    - name: tls
      secret:
        secretName: release-issued-tls
        optional: true
        # Only the CA: the members' key would make this pod an administrator.
        items:
          - key: ca.crt
            path: ca.crt

