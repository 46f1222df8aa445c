# Made by `npm run generate` from operator/api. Do not edit.
# deploy/operator.yaml has them too. Those about replicas hold for that operator; for another one:
# helm template NAME helm/atomic-operator -n NAMESPACE --set watchNamespace=WHERE \
#   --set guardPolicies.enabled=true --show-only templates/guard-policies.yaml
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
      expression: "object.spec.?approvedPlanHash.orValue('') != (oldObject == null ? '' : oldObject.spec.?approvedPlanHash.orValue('')) || object.spec.?acceptUnfenced.orValue([]) != (oldObject == null ? [] : oldObject.spec.?acceptUnfenced.orValue([])) || object.spec.?acceptMissing.orValue([]) != (oldObject == null ? [] : oldObject.spec.?acceptMissing.orValue([])) || object.spec.?reopen.orValue('Manual') != (oldObject == null ? 'Manual' : oldObject.spec.?reopen.orValue('Manual')) || (object.spec.?resolution.orValue('None') != (oldObject == null ? 'None' : oldObject.spec.?resolution.orValue('None')) && !variables.abandons)"
  validations:
    - expression: "!variables.approves || authorizer.group('atomicraft.dev').resource('atomicclusterrecoveries').namespace(request.namespace).name(object.metadata.?name.orValue('')).check('approve').allowed()"
      message: "changing approvedPlanHash, acceptUnfenced, acceptMissing, reopen, resolution requires the verb approve on atomicclusterrecoveries; an administrator can grant it with: kubectl create rolebinding NAME -n NAMESPACE --clusterrole=atomicraft-recovery-approver --user=YOU"
      reason: Forbidden
---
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-system-atomic-operator-replicas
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
    - expression: object.spec.?replicas.orValue(1) == oldObject.spec.?replicas.orValue(1) || request.userInfo.username == 'system:serviceaccount:atomicraft-system:atomic-operator'
      message: "the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-system-atomic-operator-replicas
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-system-atomic-operator-replicas
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: atomicraft-system-atomic-operator-scale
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
    - expression: object.spec.?replicas.orValue(0) == oldObject.spec.?replicas.orValue(0) || request.userInfo.username == 'system:serviceaccount:atomicraft-system:atomic-operator'
      message: "the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: atomicraft-system-atomic-operator-scale
  labels:
    app.kubernetes.io/part-of: atomicraft
spec:
  policyName: atomicraft-system-atomic-operator-scale
  validationActions:
    - Deny
---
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
