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
              message: "a name that ends in -peer, -leader, -read, -auth or a number belongs to the objects of another cluster: choose another one"
            - rule: "!(self.metadata.name in ['default', 'kubernetes'])"
              message: "default and kubernetes are names of objects of Kubernetes itself: choose another one"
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
                  description: "Voters of the group: 1 to 9, best odd. Change it with kubectl scale."
                  x-kubernetes-validations:
                    - rule: self >= 1
                      message: "replicas 0 is not a size: set spec.hibernate: true"
                  type: integer
                  maximum: 9
                version:
                  description: "Version to run, the image's tag. Default: the operator's, chosen once."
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
                      description: "Image without tag; default: the operator's own."
                      type: string
                      minLength: 1
                      maxLength: 255
                    pullPolicy:
                      default: IfNotPresent
                      description: When nodes pull the image.
                      type: string
                      enum:
                        - Always
                        - IfNotPresent
                        - Never
                    pullSecrets:
                      default: []
                      description: Secrets of the registry.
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
                  description: Where the image comes from.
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
                      description: Size of each member's volume, such as 10Gi. May only grow.
                      x-kubernetes-validations:
                        - rule: quantity(self).compareTo(quantity(oldSelf)) >= 0
                          message: "a volume cannot shrink: keep the size, or make a new cluster with smaller volumes"
                      type: string
                      maxLength: 20
                      pattern: ^[1-9][0-9]{0,14}(k|M|G|T|Ki|Mi|Gi|Ti)?$
                    storageClassName:
                      description: "Storage class; default: the cluster's own. Immutable."
                      type: string
                      minLength: 1
                      maxLength: 253
                    accessMode:
                      default: ReadWriteOnce
                      description: Access mode of the volumes. Immutable.
                      x-kubernetes-validations:
                        - rule: self == oldSelf
                          message: "accessMode cannot change: make a new cluster to change it"
                      type: string
                      enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                    retention:
                      description: What becomes of volumes that are not needed any more.
                      default:
                        whenDeleted: Retain
                        quarantineTTL: 168h
                      type: object
                      properties:
                        whenDeleted:
                          default: Retain
                          description: What becomes of the volumes when the AtomicCluster is deleted.
                          type: string
                          enum:
                            - Retain
                            - Delete
                        quarantineTTL:
                          default: 168h
                          description: "How long the volume of a member that was scaled away is kept. A whole number with a unit: 500ms, 30s, 5m, 1h."
                          type: string
                          maxLength: 16
                          pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                    onMemberDiskLoss:
                      default: Replace
                      description: "Replace: a member that lost its disk is removed and added anew, while a quorum holds. Manual: it is only reported."
                      type: string
                      enum:
                        - Replace
                        - Manual
                  description: The volumes of the members.
                  x-kubernetes-validations:
                    - rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                      message: "storageClassName cannot change: make a new cluster to change it"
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
                      description: "A member without a leader for this long, up to half as much more, campaigns. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                    snapshotInterval:
                      default: 30s
                      description: "Time between snapshots, if anything changed; 0s: none. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                    leaderLease:
                      default: false
                      description: Allow reads under the leader lease; unsafe if nodes are suspended.
                      type: boolean
                    mapEntriesMax:
                      default: 16777216
                      description: Counters the group may hold.
                      type: integer
                      minimum: 1
                      maximum: 134000000
                  description: Settings of the Raft group; a change restarts the members one by one.
                  x-kubernetes-validations:
                    - rule: duration(self.electionTimeout) >= duration("100ms") && duration(self.electionTimeout) <= duration("1m")
                      message: electionTimeout must lie between 100ms and 1m
                    - rule: duration(self.snapshotInterval) >= duration("0s") && duration(self.snapshotInterval) <= duration("240h")
                      message: snapshotInterval must lie between 0s and 240h
                memberLossGracePeriod:
                  default: 5m
                  description: "How long a member must be absent, its node or volume gone, before it is replaced. A whole number with a unit: 500ms, 30s, 5m, 1h."
                  type: string
                  maxLength: 16
                  pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                updateStrategy:
                  description: How changes reach running members.
                  x-kubernetes-validations:
                    - rule: duration(self.canaryDeadline) >= duration("10s") && duration(self.canaryDeadline) <= duration("24h")
                      message: canaryDeadline must lie between 10s and 24h
                  default:
                    type: LeaderLast
                    minReadySeconds: 0
                    canaryDeadline: 120s
                  type: object
                  properties:
                    type:
                      default: LeaderLast
                      description: "LeaderLast: members restart one by one, the leader last. OnDelete: whoever deletes a pod restarts it."
                      type: string
                      enum:
                        - LeaderLast
                        - OnDelete
                    minReadySeconds:
                      default: 0
                      description: How long a restarted member must take part before the next.
                      type: integer
                      minimum: 0
                      maximum: 3600
                    canaryDeadline:
                      default: 120s
                      description: "How soon the first restarted member must take part; otherwise the roll is undone. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                lifecycle:
                  description: How members stop.
                  x-kubernetes-validations:
                    - rule: duration(self.drainTimeout) >= duration("0s") && duration(self.drainTimeout) <= duration("10m")
                      message: drainTimeout must lie between 0s and 10m
                  default:
                    drainTimeout: 20s
                  type: object
                  properties:
                    drainTimeout:
                      default: 20s
                      description: "How long a stopping server may answer what is under way. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                disruption:
                  description: What protects the quorum against planned and unplanned losses.
                  default:
                    podDisruptionBudget: Enabled
                    spread:
                      hosts: Preferred
                      zones: Preferred
                  type: object
                  properties:
                    podDisruptionBudget:
                      default: Enabled
                      description: Whether evictions must leave a quorum.
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                    spread:
                      description: Where members run.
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
                          description: "Least resources, such as cpu: 500m, memory: 256Mi."
                        limits:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          description: Most resources.
                    nodeSelector:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: Labels that a node must have.
                    tolerations:
                      default: []
                      description: Taints to tolerate, as in a pod.
                      x-kubernetes-list-type: atomic
                      maxItems: 32
                      type: array
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        description: As in a pod.
                    affinity:
                      description: Affinity, as in a pod.
                      x-kubernetes-preserve-unknown-fields: true
                      type: object
                    priorityClassName:
                      description: Priority class.
                      type: string
                      maxLength: 253
                    labels:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: More labels of the pods.
                    annotations:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      description: More annotations of the pods.
                  description: What the pods have beyond what the operator gives them.
                tls:
                  description: "Encryption between members and with clients; absent: none. A running group changes over without an outage."
                  type: object
                  properties:
                    secretName:
                      type: string
                      minLength: 1
                      maxLength: 253
                      description: Secret with tls.crt, tls.key and ca.crt. The certificate is for the name *.NAME-peer.NAMESPACE.svc, servers and clients.
                    mode:
                      default: Require
                      description: "Require: who connects must show a certificate. Prefer: also without TLS, for as long as clients change over."
                      type: string
                      enum:
                        - Require
                        - Prefer
                    adminNames:
                      description: Names in the certificates of administrators, who may use `atomic admin`; * stands for a part of a name.
                      maxItems: 16
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                        pattern: ^[A-Za-z0-9*._:/-]+$
                    clientNames:
                      description: Names in the certificates of clients; without any, whoever has a certificate may count; * stands for a part of a name.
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
                  description: How clients reach the group.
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
                  description: Who may connect.
                  default:
                    enabled: true
                  type: object
                  properties:
                    enabled:
                      default: true
                      description: Allow only members, the operator and clients to connect.
                      type: boolean
                monitoring:
                  description: How the group is watched.
                  default:
                    serviceMonitor: Disabled
                  type: object
                  properties:
                    serviceMonitor:
                      default: Disabled
                      description: Make a ServiceMonitor; needs the Prometheus operator.
                      type: string
                      enum:
                        - Enabled
                        - Disabled
                disasterRecovery:
                  description: What happens when a majority is gone.
                  default:
                    mode: PlanOnly
                    quorumLossGracePeriod: 5m
                  type: object
                  properties:
                    mode:
                      default: PlanOnly
                      description: "PlanOnly: a lost majority leads to an AtomicClusterRecovery with a plan, which only a person has carried out. Disabled: it is only reported."
                      type: string
                      enum:
                        - PlanOnly
                        - Disabled
                    quorumLossGracePeriod:
                      default: 5m
                      description: "How long a majority must be gone before its loss is reported. A whole number with a unit: 500ms, 30s, 5m, 1h."
                      type: string
                      maxLength: 16
                      pattern: ^(0|[1-9][0-9]{0,8})(ms|s|m|h)$
                hibernate:
                  default: false
                  description: Stop all pods; disks and membership are kept.
                  type: boolean
                paused:
                  default: false
                  description: The operator only watches.
                  type: boolean
              description: What the cluster is to be.
              x-kubernetes-validations:
                - rule: has(self.tls) || !has(oldSelf.tls) || oldSelf.tls.mode == 'Prefer'
                  message: "members that require TLS would not hear those without: set tls.mode: Prefer, wait for the condition MembersUpToDate, then remove tls"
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
                  description: Generation last acted on.
                  type: integer
                clusterID:
                  description: Kept on every disk.
                  type: string
                  maxLength: 64
                lineage:
                  description: Which history the members belong to.
                  type: object
                  properties:
                    id:
                      type: string
                      maxLength: 1024
                      description: History of the group.
                    sequence:
                      type: integer
                      description: Grows by one at each reset_peers.
                  required:
                    - id
                    - sequence
                replicas:
                  description: Pods that exist.
                  type: integer
                readyReplicas:
                  description: Members that take part.
                  type: integer
                updatedReplicas:
                  description: Pods of the current revision.
                  type: integer
                voters:
                  description: Voters of the group.
                  type: integer
                leader:
                  description: Pod of the leader.
                  type: string
                  maxLength: 63
                term:
                  description: The leader's term.
                  type: integer
                quorum:
                  description: Voters that must agree.
                  type: integer
                faultTolerance:
                  description: Voters that may fail now.
                  type: integer
                configurationIndex:
                  description: Index of the membership.
                  type: integer
                version:
                  description: Version that is asked for.
                  type: string
                  maxLength: 128
                selector:
                  description: Selects the pods.
                  type: string
                  maxLength: 1024
                endpoint:
                  description: Where clients connect.
                  type: string
                  maxLength: 320
                watermark:
                  description: Bounds what a disaster may lose.
                  type: object
                  properties:
                    term:
                      type: integer
                      description: Term.
                    commitIndex:
                      type: integer
                      description: Everything up to here was committed.
                    lineage:
                      description: In this history; older operators did not note it.
                      type: string
                      maxLength: 1024
                    observedAt:
                      type: string
                      description: When.
                      format: date-time
                  required:
                    - term
                    - commitIndex
                    - observedAt
                lastGoodRevision:
                  description: Revision that all members last ran well.
                  type: string
                  maxLength: 253
                failedTemplate:
                  description: Hash of the template that failed; not tried again.
                  type: string
                  maxLength: 64
                members:
                  description: The members, by pod.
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
                        description: The member's pod.
                      incarnation:
                        description: Identity of its disk.
                        type: string
                        maxLength: 64
                      role:
                        type: string
                        enum:
                          - Leader
                          - Follower
                          - Learner
                          - None
                        description: Its part in the group.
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
                        description: What the operator sees of it.
                      votes:
                        type: boolean
                        description: Whether it is a voter.
                      version:
                        description: The version it runs.
                        type: string
                        maxLength: 128
                      node:
                        description: The node it runs on.
                        type: string
                        maxLength: 253
                    required:
                      - name
                      - role
                      - state
                      - votes
                operation:
                  description: What is under way.
                  type: object
                  properties:
                    type:
                      type: string
                      maxLength: 64
                      description: What is being done.
                    message:
                      type: string
                      maxLength: 1024
                      description: The step, and what it waits for.
                    startedAt:
                      type: string
                      description: Since when.
                      format: date-time
                  required:
                    - type
                    - message
                    - startedAt
                conditions:
                  description: Conditions by the API conventions.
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
                        description: Name of the condition.
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: Whether it holds.
                      observedGeneration:
                        description: Generation it was judged at.
                        type: integer
                      lastTransitionTime:
                        type: string
                        description: When it last changed.
                        format: date-time
                      reason:
                        type: string
                        maxLength: 64
                        description: Why, in one word.
                      message:
                        type: string
                        maxLength: 4096
                        description: Why, and what to do.
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
              description: What the operator sees.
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
          description: "The recovery of an AtomicCluster whose majority is lost: a plan, and a word on it."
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
                  description: The AtomicCluster of the same namespace that lost its majority. Immutable.
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "clusterName cannot change: make another recovery"
                survivors:
                  default: []
                  description: "Members to go on with; default: all whose disk can be read and holds the latest history."
                  x-kubernetes-list-type: set
                  maxItems: 32
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 63
                approvedPlanHash:
                  default: ""
                  description: Carries the plan with this hash out, once. Needs the verb approve; kubectl atomic recover approve writes it.
                  x-kubernetes-validations:
                    - rule: oldSelf == '' || self == oldSelf
                      message: "a recovery is approved once: make another one for another plan"
                  type: string
                  maxLength: 64
                acceptUnfenced:
                  default: []
                  description: "Members that may still run somewhere and could form a majority of the old group: clients that reach them directly would see old data."
                  x-kubernetes-list-type: set
                  maxItems: 32
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 63
                acceptMissing:
                  default: []
                  description: "Members whose disk nobody has read and that are not known to be lost: what only they hold is given up."
                  x-kubernetes-list-type: set
                  maxItems: 32
                  type: array
                  items:
                    type: string
                    minLength: 1
                    maxLength: 63
                reopen:
                  default: Manual
                  description: "Manual: after the reset the group serves reads until resolution says Reopen. Automatic: writes at once."
                  type: string
                  enum:
                    - Manual
                    - Automatic
                resolution:
                  default: None
                  description: "Reopen: take writes again. RollBack: go back to the old history, while only reads are served. Abort: give the recovery up before anything was reset."
                  type: string
                  enum:
                    - None
                    - Reopen
                    - RollBack
                    - Abort
              required:
                - clusterName
              description: What a person decides.
              x-kubernetes-validations:
                - rule: oldSelf.approvedPlanHash == '' || (self.survivors == oldSelf.survivors && self.acceptUnfenced == oldSelf.acceptUnfenced && self.acceptMissing == oldSelf.acceptMissing)
                  message: "the plan is approved: survivors and accepted risks cannot change any more; make another recovery"
            status:
              type: object
              properties:
                observedGeneration:
                  description: Generation last acted on.
                  type: integer
                state:
                  description: How far the recovery is.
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
                  description: What it waits for.
                  type: string
                  maxLength: 4096
                since:
                  description: When it came here.
                  format: date-time
                  type: string
                replicas:
                  description: The members, as the inventory found them.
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
                        description: The member's pod.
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
                        description: "Read: its disk was read whole. Starting: wait for it. Silent: it may run somewhere. Lost: its disk is gone."
                      reason:
                        default: ""
                        description: Why it was not read.
                        type: string
                        maxLength: 512
                      fenced:
                        type: boolean
                        description: It certainly serves nobody any more.
                      incarnation:
                        description: Identity of its disk.
                        type: string
                        maxLength: 64
                      lineage:
                        description: History that it holds.
                        type: string
                        maxLength: 1024
                      term:
                        description: Term that it has seen.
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
                        description: Where its log ends.
                      commitIndex:
                        description: What it knows to be committed.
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
                      description: Names the facts and the decision.
                    expiresAt:
                      type: string
                      description: Not approved after that.
                      format: date-time
                    clusterID:
                      type: string
                      maxLength: 64
                      description: Of the cluster.
                    lineage:
                      type: string
                      maxLength: 1024
                      description: The history that was lost.
                    newLineage:
                      type: string
                      maxLength: 1024
                      description: The history that begins.
                    term:
                      type: integer
                      description: The first term of the new history.
                    survivors:
                      maxItems: 32
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: A member that goes on.
                      description: The voters of the new group.
                      x-kubernetes-list-type: set
                    leader:
                      type: string
                      minLength: 1
                      maxLength: 63
                      description: The survivor whose log is the longest.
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
                      description: "The end of its log: everything up to here is kept, also what was unanswered."
                    uncommitted:
                      type: integer
                      description: Entries that nobody is known to have been told of; they are kept.
                    loss:
                      type: string
                      maxLength: 1024
                      description: What may be lost, and why not more.
                    kept:
                      type: object
                      properties:
                        what:
                          type: string
                          enum:
                            - Everything
                            - UpTo
                            - Unknown
                          description: Everything that was acknowledged; all of it up to an index; or nobody can say how much.
                        index:
                          description: All that was acknowledged up to here is kept.
                          type: integer
                        seenAt:
                          description: All that was acknowledged before this moment, by the operator's clock, is kept.
                          format: date-time
                          type: string
                      required:
                        - what
                      description: What is certainly kept of what clients were told of.
                    needsAcceptMissing:
                      default: []
                      description: Members that must be named in acceptMissing.
                      x-kubernetes-list-type: set
                      maxItems: 32
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 63
                    needsAcceptUnfenced:
                      default: []
                      description: Members that must be named in acceptUnfenced.
                      x-kubernetes-list-type: set
                      maxItems: 32
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 63
                    losslessAlternatives:
                      default: []
                      description: What would bring the group back without any loss.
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
                  description: What will be done once it is approved.
                conditions:
                  description: Conditions by the API conventions.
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
                        description: Name of the condition.
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: Whether it holds.
                      observedGeneration:
                        description: Generation it was judged at.
                        type: integer
                      lastTransitionTime:
                        type: string
                        description: When it last changed.
                        format: date-time
                      reason:
                        type: string
                        maxLength: 64
                        description: Why, in one word.
                      message:
                        type: string
                        maxLength: 4096
                        description: Why, and what to do.
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
              description: What the operator found, plans and does.
{{- end }}
