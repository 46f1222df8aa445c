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
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: atomicraft-recovery-approver
  labels:
    app.kubernetes.io/part-of: atomicraft
rules:
  - apiGroups:
      - atomicraft.dev
    resources:
      - atomicclusters
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - atomicraft.dev
    resources:
      - atomicclusterrecoveries
    verbs:
      - get
      - list
      - watch
      - update
      - patch
      - approve
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: space-release-guard
  labels:
    app.kubernetes.io/name: atomic-operator
    app.kubernetes.io/instance: release
    app.kubernetes.io/version: "0.9.0"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: atomicraft
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-operator-0.9.0
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [atomicraft-recovery-approvals]
    verbs: [get]
---
# Source: atomic-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: space-release-guard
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
  kind: ClusterRole
  name: space-release-guard
subjects:
  - kind: ServiceAccount
    name: release
    namespace: space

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
# Source: atomic-operator/templates/guard-policies.yaml
# Generated by `npm run generate` from operator/api. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-recovery-approvals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - atomicraft.dev
        apiVersions:
          - "*"
        operations:
          - CREATE
          - UPDATE
        resources:
          - atomicclusterrecoveries
        scope: "*"
  variables:
    - name: abandons
      expression: "object.spec.?resolution.orValue('None') == 'Abort' && (oldObject == null ? 'None' : oldObject.spec.?resolution.orValue('None')) == 'None'"
    - name: approves
      expression: "object.spec.?approvedPlanHash.orValue('') != (oldObject == null ? '' : oldObject.spec.?approvedPlanHash.orValue('')) || object.spec.?acceptUnfenced.orValue([]) != (oldObject == null ? [] : oldObject.spec.?acceptUnfenced.orValue([])) || object.spec.?acceptMissing.orValue([]) != (oldObject == null ? [] : oldObject.spec.?acceptMissing.orValue([])) || object.spec.?reopen.orValue('Manual') != (oldObject == null ? 'Manual' : oldObject.spec.?reopen.orValue('Manual')) || object.spec.?raises.orValue([]) != (oldObject == null ? [] : oldObject.spec.?raises.orValue([])) || (object.spec.?resolution.orValue('None') != (oldObject == null ? 'None' : oldObject.spec.?resolution.orValue('None')) && !variables.abandons)"
  validations:
    - expression: "!variables.approves || authorizer.group('atomicraft.dev').resource('atomicclusterrecoveries').namespace(request.namespace).name(object.metadata.?name.orValue('')).check('approve').allowed()"
      message: "changing approvedPlanHash, acceptUnfenced, acceptMissing, reopen, raises, resolution requires the verb approve on atomicclusterrecoveries; an administrator can grant it with: kubectl create rolebinding NAME -n NAMESPACE --clusterrole=atomicraft-recovery-approver --user=YOU"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-history-approvals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - atomicraft.dev
        apiVersions:
          - "*"
        operations:
          - CREATE
          - UPDATE
        resources:
          - atomicclusters
        scope: "*"
  variables:
    - name: after
      expression: object.metadata.?annotations[?'atomicraft.dev/accept-history'].orValue('')
    - name: before
      expression: "oldObject == null ? '' : oldObject.metadata.?annotations[?'atomicraft.dev/accept-history'].orValue('')"
  validations:
    - expression: variables.after in ['', variables.before] || authorizer.group('atomicraft.dev').resource('atomicclusterrecoveries').namespace(request.namespace).check('approve').allowed()
      message: "the annotation atomicraft.dev/accept-history gives up acknowledged writes, so setting it requires the verb approve on atomicclusterrecoveries; an administrator can grant it with: kubectl create rolebinding NAME -n NAMESPACE --clusterrole=atomicraft-recovery-approver --user=YOU"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-recovery-deletions
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - atomicraft.dev
        apiVersions:
          - "*"
        operations:
          - DELETE
        resources:
          - atomicclusterrecoveries
        scope: "*"
  matchConditions:
    - name: is-no-cleaner-1
      expression: "!request.userInfo.username.startsWith('system:kube-controller-manager')"
    - name: is-no-cleaner-2
      expression: "!request.userInfo.username.startsWith('system:serviceaccount:kube-system:')"
  validations:
    - expression: "!(oldObject.?status.?state.orValue('') in ['SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly'])"
      message: "cannot delete a recovery that is in progress: finish it first with kubectl atomic recover reopen, rollback or abort"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-crd-downgrades
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - apiextensions.k8s.io
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - customresourcedefinitions
        scope: "*"
        resourceNames:
          - atomicclusters.atomicraft.dev
          - atomicclusterrecoveries.atomicraft.dev
          - atomicbackups.atomicraft.dev
  validations:
    - expression: int(object.spec.versions[0].schema.openAPIV3Schema.?title.orValue('0').replace('Schema revision ', '')) >= int(oldObject.spec.versions[0].schema.openAPIV3Schema.?title.orValue('0').replace('Schema revision ', ''))
      message: "the installed CRD has a higher schema revision, and replacing it would drop newer fields from every object: keep it, since it also serves an older operator (Helm: --set crds.enabled=false)"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-sequence-destinations
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - atomicraft.dev
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - atomicclusters
        scope: "*"
  matchConditions:
    - name: has-sequences
      expression: size(oldObject.?spec.?sequences.orValue([])) > 0
  variables:
    - name: before
      expression: "oldObject.?spec.?backup.?destination.?s3.optMap(s3, (s3.url.endsWith('/') ? s3.url.substring(0, size(s3.url) - 1) : s3.url) + (has(s3.endpoint) ? ' at ' + s3.endpoint : '')).orValue('')"
    - name: after
      expression: "object.?spec.?backup.?destination.?s3.optMap(s3, (s3.url.endsWith('/') ? s3.url.substring(0, size(s3.url) - 1) : s3.url) + (has(s3.endpoint) ? ' at ' + s3.endpoint : '')).orValue('')"
  validations:
    - expression: variables.before in [variables.after, object.metadata.?annotations[?'atomicraft.dev/leave-destination'].orValue('')]
      messageExpression: "'the sequences record their ranges in ' + variables.before + ', and can repeat numbers if a cluster ever uses it again after this change: retire it first (docs/guides/sequences.md#retiring-a-destination), then confirm with kubectl annotate ac/' + request.name + ' -n ' + request.namespace + ' --field-manager=atomicraft-admin --overwrite \"atomicraft.dev/leave-destination=' + variables.before + '\"'"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-removals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels:
        atomicraft.dev/guarded: "true"
    resourceRules:
      - apiGroups:
          - apiextensions.k8s.io
        apiVersions:
          - "*"
        operations:
          - DELETE
        resources:
          - customresourcedefinitions
        scope: "*"
      - apiGroups:
          - ""
        apiVersions:
          - "*"
        operations:
          - DELETE
        resources:
          - namespaces
        scope: "*"
  validations:
    - expression: oldObject.metadata.?annotations[?'atomicraft.dev/confirm-deletion'].orValue('') == 'true'
      message: deleting it also deletes every AtomicCluster, backup object or recovery that it holds. Removing the operator does not need that. To remove everything, follow docs/start/kubernetes.md#uninstall, which confirms with the annotation atomicraft.dev/confirm-deletion=true
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "space-release-replicas"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels:
        app.kubernetes.io/managed-by: atomicraft-operator
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - statefulsets
        scope: "*"
  validations:
    - expression: object.spec.?replicas.orValue(1) == oldObject.spec.?replicas.orValue(1) || (request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':release') && authorizer.group('atomicraft.dev').resource('atomicclusters').subresource('status').namespace(request.namespace).check('patch').allowed())
      message: "the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "space-release-scale"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - statefulsets/scale
        scope: "*"
  matchConditions:
    - name: is-ours
      expression: oldObject.?status.?selector.orValue('').contains('atomicraft.dev/cluster=')
  validations:
    - expression: object.spec.?replicas.orValue(0) == oldObject.spec.?replicas.orValue(0) || (request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':release') && authorizer.group('atomicraft.dev').resource('atomicclusters').subresource('status').namespace(request.namespace).check('patch').allowed())
      message: "the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods"
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "space-release-secrets"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - "*"
        operations:
          - UPDATE
          - DELETE
        resources:
          - secrets
        scope: "*"
  matchConditions:
    - name: is-the-operator
      expression: request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':release') && authorizer.group('atomicraft.dev').resource('atomicclusters').subresource('status').namespace(request.namespace).check('patch').allowed()
  validations:
    - expression: oldObject.type == 'atomicraft.dev/users' || (request.operation == 'UPDATE' && oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'AtomicCluster' && oldObject.metadata.name == o.name + '-auth') && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences && object.?data == oldObject.?data)
      message: the operator may update and delete only Secrets of the type atomicraft.dev/users
      reason: Forbidden
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-recovery-approvals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-recovery-approvals
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-history-approvals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-history-approvals
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-recovery-deletions
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-recovery-deletions
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-crd-downgrades
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-crd-downgrades
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-sequence-destinations
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-sequence-destinations
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-removals
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-removals
  validationActions:
    - Deny
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "space-release-replicas"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: "space-release-replicas"
  validationActions:
    - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: "counters"
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "space-release-scale"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: "space-release-scale"
  validationActions:
    - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: "counters"
---
# Source: atomic-operator/templates/guard-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "space-release-secrets"
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: "space-release-secrets"
  validationActions:
    - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: "counters"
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

