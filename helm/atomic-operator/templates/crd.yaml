{{- if .Values.crds.enabled }}
# Made by `npm run generate` from operator/api. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: atomicclusters.atomicraft.dev
  annotations:
    helm.sh/resource-policy: keep
spec:
  group: atomicraft.dev
  scope: Namespaced
  names:
    kind: AtomicCluster
    listKind: AtomicClusterList
    plural: atomicclusters
    singular: atomiccluster
    shortNames:
      - ac
    categories:
      - atomic
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - name: Replicas
          type: integer
          jsonPath: .spec.replicas
        - name: Ready
          type: integer
          jsonPath: .status.readyReplicas
        - name: Leader
          type: string
          jsonPath: .status.leader
        - name: Tolerance
          type: integer
          jsonPath: .status.faultTolerance
        - name: Status
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
        - name: Operation
          type: string
          jsonPath: .status.operation.type
        - name: Version
          type: string
          jsonPath: .status.version
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Term
          type: integer
          jsonPath: .status.term
          priority: 1
        - name: Configuration
          type: integer
          jsonPath: .status.configurationIndex
          priority: 1
        - name: Updated
          type: integer
          jsonPath: .status.updatedReplicas
          priority: 1
        - name: Lineage
          type: string
          jsonPath: .status.lineage.id
          priority: 1
      schema:
        openAPIV3Schema:
          type: object
          description: A replicated group of atomic counters.
          x-kubernetes-validations:
            - rule: "!self.metadata.name.matches('-(peer|leader|read|auth|[0-9]+)$')"
              message: "a name that ends in -peer, -leader, -read, -auth or a number can collide with the objects of another cluster: choose another name"
            - rule: "!(self.metadata.name in ['default', 'kubernetes'])"
              message: "default and kubernetes are names of built-in Kubernetes objects: choose another name"
            - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              message: 'the name becomes part of host names: at most 40 lower-case letters, digits and "-", beginning with a letter'
          properties:
            apiVersion:
              type: string
              description: Version of the schema of this object.
            kind:
              type: string
              description: Kind of this object.
            metadata:
              type: object
            spec:
              type: object
              properties:
                replicas:
                  default: 3
                  description: "Number of voters: 1 to 9, preferably odd. Can be changed with kubectl scale."
                  x-kubernetes-validations:
                    - rule: self >= 1
                      message: "replicas must be at least 1: to stop all pods, set spec.hibernate: true"
                  type: integer
                  maximum: 9
                version:
                  description: "Version to run (the image tag). Default: the operator's version when the cluster was created."
                  type: string
                  minLength: 1
                  maxLength: 128
                  pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]*$
                image:
                  default:
                    pullPolicy: IfNotPresent
                    pullSecrets: []
                  type: object
                  properties:
                    repository:
                      description: "Image name without a tag. Default: the operator's own image."
                      type: string
                      minLength: 1
                      maxLength: 255
                    pullPolicy:
                      default: IfNotPresent
                      description: Image pull policy.
                      type: string
                      enum:
                        - Always
                        - IfNotPresent
                        - Never
                    pullSecrets:
                      default: []
                      description: Image pull Secrets.
                      x-kubernetes-list-type: atomic
                      maxItems: 16
                      type: array
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 253
                            description: Name of a Secret.
                        required:
                          - name
                  description: Container image of the servers.
                storage:
                  default:
                    size: 1Gi
                    accessMode: ReadWriteOnce
                    retention:
                      whenDeleted: Retain
                      quarantineTTL: 168h
                    onMemberDiskLoss: Replace
                  type: object
                  properties:
                    size:
                      default: 1Gi
                      description: Size of each member's volume, such as 10Gi. Can only be increased.
                      x-kubernetes-validations:
                        - rule: quantity(self).compareTo(quantity(oldSelf)) >= 0
                          message: "a volume cannot shrink: keep the size, or create a new cluster with smaller volumes"
                      type: string
                      maxLength: 20
                      pattern: ^[1-9][0-9]{0,14}(k|M|G|T|Ki|Mi|Gi|Ti)?$
                    storageClassName:
                      description: "Storage class of the volumes. Default: the default storage class. Immutable."
                      type: string
                      minLength: 1
                      maxLength: 253
                    accessMode:
                      default: ReadWriteOnce
                      description: Access mode of the volumes. Immutable.
                      x-kubernetes-validations:
                        - rule: self == oldSelf
                          message: "accessMode is immutable: create a new cluster to change it"
                      type: string
                      enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                    retention:
                      description: Retention of volumes that are no longer needed.
                      default:
                        whenDeleted: Retain
                        quarantineTTL: 168h
                      type: object
                      properties:
                        whenDeleted:
                          default: Retain
                          description: Whether the volumes are retained or deleted when the AtomicCluster is deleted.
                          type: string
                          enum:
                            - Retain
                            - Delete
                        quarantineTTL:
                          default: 168h
                          description: "How long the volume of a member is kept after a scale-down removed the member. A whole number with a unit: 500ms, 30s, 5m, 1h."
                          type: string
                          maxLength: 16
                          pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                    onMemberDiskLoss:
                      default: Replace
                      description: "Replace: while a quorum exists, a member that lost its disk is removed and added as a new member. Manual: the loss is only reported."
                      type: string
                      enum:
                        - Replace
                        - Manual
                  description: Persistent volumes of the members.
                  x-kubernetes-validations:
                    - rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                      message: "storageClassName is immutable: create a new cluster to change it"
                raft:
                  default:
                    electionTimeout: 1s
                    snapshotInterval: 30s
                    leaderLease: false
                    mapEntriesMax: 16777216
                  type: object
                  properties:
                    electionTimeout:
                      default: 1s
                      description: "A member starts an election after a random time between 1 and 1.5 times this value without contact with a leader. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                    snapshotInterval:
                      default: 30s
                      description: "Time between snapshots, if the state has changed; 0s disables them. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                    leaderLease:
                      default: false
                      description: Allow lease-based reads; unsafe if nodes can be suspended.
                      type: boolean
                    mapEntriesMax:
                      default: 16777216
                      description: Maximum number of counters.
                      type: integer
                      minimum: 1
                      maximum: 134000000
                  description: Raft settings. Changing them causes a rolling restart.
                  x-kubernetes-validations:
                    - rule: duration(self.electionTimeout) >= duration("100ms") && duration(self.electionTimeout) <= duration("1m")
                      message: electionTimeout must be between 100ms and 1m
                    - rule: duration(self.snapshotInterval) >= duration("0s") && duration(self.snapshotInterval) <= duration("240h")
                      message: snapshotInterval must be between 0s and 240h
                memberLossGracePeriod:
                  default: 5m
                  description: "How long a member's node or volume must be gone before the member is replaced. A whole number with a unit: 500ms, 30s, 5m, 1h."
                  type: string
                  maxLength: 16
                  pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                updateStrategy:
                  description: How changes are rolled out to running members.
                  x-kubernetes-validations:
                    - rule: duration(self.canaryDeadline) >= duration("10s") && duration(self.canaryDeadline) <= duration("24h")
                      message: canaryDeadline must be between 10s and 24h
                  default:
                    type: LeaderLast
                    minReadySeconds: 0
                    canaryDeadline: 120s
                  type: object
                  properties:
                    type:
                      default: LeaderLast
                      description: "LeaderLast: members restart one at a time, the leader last. OnDelete: a member is updated only when its pod is deleted."
                      type: string
                      enum:
                        - LeaderLast
                        - OnDelete
                    minReadySeconds:
                      default: 0
                      description: How long a restarted member must participate before the next one restarts.
                      type: integer
                      minimum: 0
                      maximum: 3600
                    canaryDeadline:
                      default: 120s
                      description: "Time within which the first restarted member must participate; otherwise the update is rolled back. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                lifecycle:
                  description: Shutdown settings of the members.
                  x-kubernetes-validations:
                    - rule: duration(self.drainTimeout) >= duration("0s") && duration(self.drainTimeout) <= duration("10m")
                      message: drainTimeout must be between 0s and 10m
                  default:
                    drainTimeout: 20s
                  type: object
                  properties:
                    drainTimeout:
                      default: 20s
                      description: "How long a stopping server may take to finish requests in progress. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                disruption:
                  description: Protection of the quorum against planned and unplanned disruptions.
                  default:
                    podDisruptionBudget: Enabled
                    spread:
                      hosts: Preferred
                      zones: Preferred
                  type: object
                  properties:
                    podDisruptionBudget:
                      default: Enabled
                      description: Whether a PodDisruptionBudget keeps evictions from breaking the quorum.
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                    spread:
                      description: Topology spread of the members.
                      default:
                        hosts: Preferred
                        zones: Preferred
                      type: object
                      properties:
                        hosts:
                          default: Preferred
                          description: Whether members must run on different nodes.
                          type: string
                          enum:
                            - Preferred
                            - Required
                            - Ignored
                        zones:
                          default: Preferred
                          description: Whether members must run in different zones.
                          type: string
                          enum:
                            - Preferred
                            - Required
                            - Ignored
                pod:
                  default:
                    resources: {}
                    tolerations: []
                  type: object
                  properties:
                    resources:
                      description: Resources of the server container.
                      default: {}
                      type: object
                      properties:
                        requests:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          description: "Resource requests, such as cpu: 500m, memory: 256Mi."
                        limits:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          description: Resource limits.
                    nodeSelector:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: Node selector of the pods.
                    tolerations:
                      default: []
                      description: Tolerations of the pods.
                      x-kubernetes-list-type: atomic
                      maxItems: 32
                      type: array
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: A toleration, as in a pod spec.
                    affinity:
                      description: Affinity, as in a pod spec.
                      x-kubernetes-preserve-unknown-fields: true
                      type: object
                    priorityClassName:
                      description: Priority class of the pods.
                      type: string
                      maxLength: 253
                    labels:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: Additional labels of the pods.
                    annotations:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: Additional annotations of the pods.
                  description: Pod settings in addition to those that the operator sets.
                tls:
                  description: TLS between members and for clients; disabled if absent. A running group migrates without an outage.
                  type: object
                  properties:
                    secretName:
                      type: string
                      minLength: 1
                      maxLength: 253
                      description: Name of a Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for *.NAME-peer.NAMESPACE.svc, for both server and client authentication.
                    mode:
                      default: Require
                      description: "Require: every connection must present a certificate. Prefer: plaintext is accepted too, for use while clients migrate."
                      type: string
                      enum:
                        - Require
                        - Prefer
                    adminNames:
                      description: Certificate names of administrators, who may use `atomic admin`; * matches a part of a name.
                      maxItems: 16
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                        pattern: ^[A-Za-z0-9*._:/-]+$
                    clientNames:
                      description: Certificate names of clients (if unset, any valid certificate may use the counters); * matches a part of a name.
                      maxItems: 16
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                        pattern: ^[A-Za-z0-9*._:/-]+$
                  required:
                    - secretName
                service:
                  description: The Service that clients connect to.
                  default:
                    type: ClusterIP
                  type: object
                  properties:
                    type:
                      default: ClusterIP
                      description: Type of the client Service.
                      type: string
                      enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                    annotations:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: Annotations of the client Service.
                networkPolicy:
                  description: NetworkPolicy of the pods.
                  default:
                    enabled: true
                  type: object
                  properties:
                    enabled:
                      default: true
                      description: Create a NetworkPolicy that allows ingress only on the gRPC, HTTP and health ports.
                      type: boolean
                monitoring:
                  description: Monitoring settings.
                  default:
                    serviceMonitor: Disabled
                  type: object
                  properties:
                    serviceMonitor:
                      default: Disabled
                      description: Whether to create a ServiceMonitor; requires the Prometheus operator.
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                disasterRecovery:
                  description: Handling of the loss of a majority.
                  default:
                    mode: PlanOnly
                    quorumLossGracePeriod: 5m
                  type: object
                  properties:
                    mode:
                      default: PlanOnly
                      description: "PlanOnly: after the loss of a majority the operator creates an AtomicClusterRecovery, whose plan runs only if an administrator approves it. Disabled: the loss is only reported."
                      type: string
                      enum:
                        - PlanOnly
                        - Disabled
                    quorumLossGracePeriod:
                      default: 5m
                      description: "How long a majority must be unavailable before its loss is reported. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                hibernate:
                  default: false
                  description: Stop all pods; disks and membership are kept.
                  type: boolean
                paused:
                  default: false
                  description: Stop making changes; the operator only updates the status.
                  type: boolean
              description: Desired state of the cluster.
              x-kubernetes-validations:
                - rule: has(self.tls) || !has(oldSelf.tls) || oldSelf.tls.mode == 'Prefer'
                  message: "members that require TLS cannot communicate with plaintext members: set tls.mode: Prefer, wait for the condition MembersUpToDate, then remove tls"
              default:
                replicas: 3
                image:
                  pullPolicy: IfNotPresent
                  pullSecrets: []
                storage:
                  size: 1Gi
                  accessMode: ReadWriteOnce
                  retention:
                    whenDeleted: Retain
                    quarantineTTL: 168h
                  onMemberDiskLoss: Replace
                raft:
                  electionTimeout: 1s
                  snapshotInterval: 30s
                  leaderLease: false
                  mapEntriesMax: 16777216
                memberLossGracePeriod: 5m
                updateStrategy:
                  type: LeaderLast
                  minReadySeconds: 0
                  canaryDeadline: 120s
                lifecycle:
                  drainTimeout: 20s
                disruption:
                  podDisruptionBudget: Enabled
                  spread:
                    hosts: Preferred
                    zones: Preferred
                pod:
                  resources: {}
                  tolerations: []
                service:
                  type: ClusterIP
                networkPolicy:
                  enabled: true
                monitoring:
                  serviceMonitor: Disabled
                disasterRecovery:
                  mode: PlanOnly
                  quorumLossGracePeriod: 5m
                hibernate: false
                paused: false
            status:
              type: object
              properties:
                observedGeneration:
                  description: Most recent generation that the operator has reconciled.
                  type: integer
                clusterID:
                  description: Unique ID of the cluster, stored on every disk.
                  type: string
                  maxLength: 64
                lineage:
                  description: The lineage that the members belong to.
                  type: object
                  properties:
                    id:
                      type: string
                      maxLength: 1024
                      description: ID of the lineage.
                    sequence:
                      type: integer
                      description: Incremented by each reset_peers.
                  required:
                    - id
                    - sequence
                replicas:
                  description: Number of pods.
                  type: integer
                readyReplicas:
                  description: Number of participating members.
                  type: integer
                updatedReplicas:
                  description: Number of pods at the current revision.
                  type: integer
                voters:
                  description: Number of voters.
                  type: integer
                leader:
                  description: Name of the leader's pod.
                  type: string
                  maxLength: 63
                term:
                  description: The leader's term.
                  type: integer
                quorum:
                  description: Number of voters in a quorum.
                  type: integer
                faultTolerance:
                  description: Number of additional voter failures that the group can tolerate.
                  type: integer
                configurationIndex:
                  description: Log index of the current configuration.
                  type: integer
                version:
                  description: Desired version.
                  type: string
                  maxLength: 128
                selector:
                  description: Label selector of the pods.
                  type: string
                  maxLength: 1024
                endpoint:
                  description: Address that clients connect to.
                  type: string
                  maxLength: 320
                watermark:
                  description: Last recorded commit position; bounds the data loss of a disaster recovery.
                  type: object
                  properties:
                    term:
                      type: integer
                      description: Term.
                    commitIndex:
                      type: integer
                      description: All entries up to this index were committed.
                    lineage:
                      description: Lineage of the index; not recorded by older operators.
                      type: string
                      maxLength: 1024
                    observedAt:
                      type: string
                      description: Time of the observation.
                      format: date-time
                  required:
                    - term
                    - commitIndex
                    - observedAt
                lastGoodRevision:
                  description: Last revision at which all members were healthy.
                  type: string
                  maxLength: 253
                failedTemplate:
                  description: Hash of the pod template whose rollout failed; it is not retried.
                  type: string
                  maxLength: 64
                members:
                  description: Members, by pod name.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  maxItems: 32
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        maxLength: 63
                        description: Name of the member's pod.
                      incarnation:
                        description: Unique ID of the member's disk.
                        type: string
                        maxLength: 64
                      role:
                        type: string
                        enum:
                          - Leader
                          - Follower
                          - Learner
                          - None
                        description: Raft role of the member.
                      state:
                        type: string
                        enum:
                          - Participating
                          - Lagging
                          - Joining
                          - Removed
                          - DiskLost
                          - DiskCorrupt
                          - Unreachable
                        description: Observed state of the member.
                      votes:
                        type: boolean
                        description: Whether the member is a voter.
                      version:
                        description: Version that the member runs.
                        type: string
                        maxLength: 128
                      node:
                        description: Node that the member runs on.
                        type: string
                        maxLength: 253
                    required:
                      - name
                      - role
                      - state
                      - votes
                operation:
                  description: The operation in progress.
                  type: object
                  properties:
                    type:
                      type: string
                      maxLength: 64
                      description: Type of the operation.
                    message:
                      type: string
                      maxLength: 1024
                      description: Current step and what it is waiting for.
                    startedAt:
                      type: string
                      description: Start time of the operation.
                      format: date-time
                  required:
                    - type
                    - message
                    - startedAt
                conditions:
                  description: Standard Kubernetes conditions.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  maxItems: 32
                  type: array
                  items:
                    type: object
                    properties:
                      type:
                        type: string
                        maxLength: 64
                        description: Type of the condition.
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: Status of the condition.
                      observedGeneration:
                        description: Generation for which the condition was computed.
                        type: integer
                      lastTransitionTime:
                        type: string
                        description: Time of the last change of status.
                        format: date-time
                      reason:
                        type: string
                        maxLength: 64
                        description: Machine-readable reason for the status.
                      message:
                        type: string
                        maxLength: 4096
                        description: Human-readable cause and remedy.
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
              description: Observed state of the cluster.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: atomicclusterrecoveries.atomicraft.dev
  annotations:
    helm.sh/resource-policy: keep
spec:
  group: atomicraft.dev
  scope: Namespaced
  names:
    kind: AtomicClusterRecovery
    listKind: AtomicClusterRecoveryList
    plural: atomicclusterrecoveries
    singular: atomicclusterrecovery
    shortNames:
      - acr
    categories:
      - atomic
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Cluster
          type: string
          jsonPath: .spec.clusterName
        - name: State
          type: string
          jsonPath: .status.state
        - name: Plan
          type: string
          jsonPath: .status.plan.hash
        - name: Survivors
          type: string
          jsonPath: .status.plan.survivors
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Message
          type: string
          jsonPath: .status.message
          priority: 1
      schema:
        openAPIV3Schema:
          type: object
          description: The plan, approval and progress of the recovery of an AtomicCluster that lost its majority.
          required:
            - spec
          properties:
            apiVersion:
              type: string
              description: Version of the schema of this object.
            kind:
              type: string
              description: Kind of this object.
            metadata:
              type: object
            spec:
              type: object
              properties:
                clusterName:
                  type: string
                  minLength: 1
                  maxLength: 40
                  description: Name of the AtomicCluster in the same namespace that lost its majority. Immutable.
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "clusterName is immutable: create another recovery"
                survivors:
                  default: []
                  description: "Members that form the new group. Default: all members with a readable disk in the latest lineage."
                  x-kubernetes-list-type: set
                  maxItems: 32
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 63
                approvedPlanHash:
                  default: ""
                  description: Approves the plan with this hash; can be set once. Requires the approve verb. Set by kubectl atomic recover approve.
                  x-kubernetes-validations:
                    - rule: oldSelf == '' || self == oldSelf
                      message: "a recovery can be approved only once: create another recovery for a different plan"
                  type: string
                  maxLength: 64
                acceptUnfenced:
                  default: []
                  description: Accepts the risk that these members still run and form a majority of the old group. Clients that connect to them directly would see stale data.
                  x-kubernetes-list-type: set
                  maxItems: 32
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 63
                acceptMissing:
                  default: []
                  description: Accepts the loss of data held only by these members, whose disks were not read and are not known to be lost.
                  x-kubernetes-list-type: set
                  maxItems: 32
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 63
                reopen:
                  default: Manual
                  description: "Manual: after the reset the group is read-only until resolution is set to Reopen. Automatic: it accepts writes immediately."
                  type: string
                  enum:
                    - Manual
                    - Automatic
                resolution:
                  default: None
                  description: "Reopen: accept writes again. RollBack: return to the old lineage; possible while the group is read-only. Abort: cancel the recovery before any reset."
                  type: string
                  enum:
                    - None
                    - Reopen
                    - RollBack
                    - Abort
              required:
                - clusterName
              description: The administrator's decisions about the recovery.
              x-kubernetes-validations:
                - rule: oldSelf.approvedPlanHash == '' || (self.survivors == oldSelf.survivors && self.acceptUnfenced == oldSelf.acceptUnfenced && self.acceptMissing == oldSelf.acceptMissing)
                  message: "survivors and accepted risks cannot change after approval: create another recovery"
            status:
              type: object
              properties:
                observedGeneration:
                  description: Most recent generation that the operator has reconciled.
                  type: integer
                state:
                  description: Current state of the recovery.
                  type: string
                  enum:
                    - Detected
                    - Inventory
                    - Incomplete
                    - Planned
                    - Stale
                    - Approved
                    - Fencing
                    - SafetyCopy
                    - Resetting
                    - Verifying
                    - ReadOnly
                    - Reopened
                    - Rejoining
                    - Completed
                    - Aborted
                    - RolledBack
                    - Failed
                message:
                  description: Details of the state, such as what the recovery is waiting for.
                  type: string
                  maxLength: 4096
                since:
                  description: Time at which the current state was entered.
                  format: date-time
                  type: string
                replicas:
                  description: Inventory of the members and their disks.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  maxItems: 32
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Name of the member's pod.
                      state:
                        type: string
                        enum:
                          - Read
                          - Corrupt
                          - Superseded
                          - Empty
                          - Starting
                          - Silent
                          - Lost
                        description: "Read: its disk was read completely. Starting: wait for it. Silent: it does not respond but may be running. Lost: its disk is gone."
                      reason:
                        default: ""
                        description: Why the disk was not read.
                        type: string
                        maxLength: 512
                      fenced:
                        type: boolean
                        description: Whether the member is known to be unable to serve clients.
                      incarnation:
                        description: Unique ID of the member's disk.
                        type: string
                        maxLength: 64
                      lineage:
                        description: Lineage stored on the disk.
                        type: string
                        maxLength: 1024
                      term:
                        description: Latest term stored on the disk.
                        type: integer
                      lastLog:
                        type: object
                        properties:
                          term:
                            type: integer
                            description: Term.
                          index:
                            type: integer
                            description: Index.
                        required:
                          - term
                          - index
                        description: Last entry of the member's log.
                      commitIndex:
                        description: Highest index that the member knows to be committed.
                        type: integer
                    required:
                      - name
                      - state
                      - fenced
                plan:
                  type: object
                  properties:
                    hash:
                      type: string
                      maxLength: 64
                      description: Hash of the plan and of the observations it is based on.
                    expiresAt:
                      type: string
                      description: Time after which the plan cannot be approved.
                      format: date-time
                    clusterID:
                      type: string
                      maxLength: 64
                      description: ID of the cluster.
                    lineage:
                      type: string
                      maxLength: 1024
                      description: The lineage that lost its majority.
                    newLineage:
                      type: string
                      maxLength: 1024
                      description: The lineage that the recovery starts.
                    term:
                      type: integer
                      description: First term of the new lineage.
                    survivors:
                      maxItems: 32
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Name of a surviving member.
                      description: Voters of the new group.
                      x-kubernetes-list-type: set
                    leader:
                      type: string
                      minLength: 1
                      maxLength: 63
                      description: The survivor with the longest log.
                    lastLog:
                      type: object
                      properties:
                        term:
                          type: integer
                          description: Term.
                        index:
                          type: integer
                          description: Index.
                      required:
                        - term
                        - index
                      description: Last entry of the leader's log. All entries up to it are kept, including unacknowledged ones.
                    uncommitted:
                      type: integer
                      description: Number of entries that are not known to be committed; they are kept.
                    loss:
                      type: string
                      maxLength: 1024
                      description: Explains which writes may be lost and what bounds the loss.
                    kept:
                      type: object
                      properties:
                        what:
                          type: string
                          enum:
                            - Everything
                            - UpTo
                            - Unknown
                          description: "Everything: all acknowledged writes are kept. UpTo: all up to an index are kept. Unknown: no guarantee can be given."
                        index:
                          description: All acknowledged writes up to this index are kept.
                          type: integer
                        seenAt:
                          description: All writes acknowledged before this time, by the operator's clock, are kept.
                          format: date-time
                          type: string
                      required:
                        - what
                      description: The acknowledged writes that are guaranteed to be kept.
                    needsAcceptMissing:
                      default: []
                      description: Members that must be listed in acceptMissing.
                      x-kubernetes-list-type: set
                      maxItems: 32
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 63
                    needsAcceptUnfenced:
                      default: []
                      description: Members that must be listed in acceptUnfenced.
                      x-kubernetes-list-type: set
                      maxItems: 32
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 63
                    losslessAlternatives:
                      default: []
                      description: Ways to restore the group without losing data.
                      x-kubernetes-list-type: atomic
                      maxItems: 16
                      type: array
                      items:
                        type: string
                        maxLength: 512
                  required:
                    - hash
                    - expiresAt
                    - clusterID
                    - lineage
                    - newLineage
                    - term
                    - survivors
                    - leader
                    - lastLog
                    - uncommitted
                    - loss
                    - kept
                  description: The plan that the operator executes after approval.
                conditions:
                  description: Standard Kubernetes conditions.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  maxItems: 16
                  type: array
                  items:
                    type: object
                    properties:
                      type:
                        type: string
                        maxLength: 64
                        description: Type of the condition.
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: Status of the condition.
                      observedGeneration:
                        description: Generation for which the condition was computed.
                        type: integer
                      lastTransitionTime:
                        type: string
                        description: Time of the last change of status.
                        format: date-time
                      reason:
                        type: string
                        maxLength: 64
                        description: Machine-readable reason for the status.
                      message:
                        type: string
                        maxLength: 4096
                        description: Human-readable cause and remedy.
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
              description: Inventory, plan and progress of the recovery.
{{- end }}
