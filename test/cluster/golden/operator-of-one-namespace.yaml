---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
---
# Source: atomic-operator/templates/image.yaml
# The chart atomic-cluster reads this to run its test with the installed image.
apiVersion: v1
kind: ConfigMap
metadata:
  name: atomicraft-image
  namespace: counters
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
  annotations:
    # Makes kustomize omit this object, which it would move and leave with the old image.
    config.kubernetes.io/local-config: "true"
data:
  image: registry.example/atomicraft:0.9.0

---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: release-lease
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch]
  # The operator reads its own image, which is the default image of the servers.
  - apiGroups: ['']
    resources: [pods]
    verbs: [get]
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: release
  namespace: counters
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
rules:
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
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: release-lease
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: release-lease
subjects:
  - kind: ServiceAccount
    name: release
    namespace: space
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: release
  namespace: counters
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: release
subjects:
  - kind: ServiceAccount
    name: release
    namespace: space

---
# Source: atomic-operator/templates/monitoring.yaml
apiVersion: v1
kind: Service
metadata:
  name: release-metrics
  namespace: space
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: atomic-operator-0.9.0
spec:
  selector:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
  ports:
    - name: http
      port: 8081
      targetPort: http
      appProtocol: http

---
# Source: atomic-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: atomic-operator
      app.kubernetes.io/instance: release
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: release
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: atomic-operator
        app.kubernetes.io/part-of: atomicraft
        app.kubernetes.io/version: 0.9.0
        helm.sh/chart: atomic-operator-0.9.0
      annotations:
        prometheus.io/port: "8081"
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: release
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: atomic-operator
              app.kubernetes.io/instance: release
      containers:
        - name: operator
          image: registry.example/atomicraft:0.9.0
          imagePullPolicy: IfNotPresent
          args:
            - operator
            - --namespace=counters
            - --lease-name=release
            - --workers=16
            - --max-concurrent-rolls=1
            - --log-level=info
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: http
              containerPort: 8081
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 600
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 10
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 192Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
---
# Source: atomic-operator/templates/tests/operator-ready.yaml
# The operator is ready once the AtomicCluster CRD is served and its caches have synced. This pod
# has another name label, so that the Service and the PodDisruptionBudget do not select it.
apiVersion: v1
kind: Pod
metadata:
  name: release-test
  namespace: space
  labels:
    app.kubernetes.io/component: test
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: atomic-operator-test
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/version: 0.9.0
    helm.sh/chart: atomic-operator-0.9.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext:
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: registry.example/atomicraft:0.9.0
      imagePullPolicy: IfNotPresent
      command:
        - node
        - -e
        - |
          // A Service becomes reachable shortly after its pod is ready.
          const url = 'http://release-metrics:8081/readyz';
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
      resources:
        limits:
          memory: 512Mi
        requests:
          cpu: 50m
          memory: 192Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true

