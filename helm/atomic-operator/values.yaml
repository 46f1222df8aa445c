# Image of the operator, and the default image of the servers.
image:
  # Image name without a tag. If it is empty, you must set it; `npm run deploy` does so.
  repository: ''
  # Image tag, and the default version of clusters. Default: the chart's appVersion.
  tag: ''
  # Image digest, such as sha256:9f86d0... If set, it selects the image, and the tag only names it.
  digest: ''
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # Image pull secrets, such as [{name: registry}].
  pullSecrets: []

# Appended to the release's name in the names of objects, unless the release's name contains it.
nameOverride: ''

# Replaces the release's name in the names of objects. Takes precedence over nameOverride.
fullnameOverride: ''

# Additional labels of all objects of this chart and of the operator's pods. They are never part of
# a selector, and cannot replace the chart's own labels.
commonLabels: {}

serviceAccount:
  # Create the operator's service account. If false, set the name of an existing account.
  create: true
  # Name of the service account, which the role bindings and admission policies also use. Default:
  # the name of the Deployment.
  name: ''
  # Annotations of the service account that the chart creates.
  annotations: {}

# Values that a parent chart shares. This chart adds `global.commonLabels` to commonLabels and
# `global.imagePullSecrets` to image.pullSecrets, and ignores the others.
global: {}

# For the `condition` of a parent chart's dependency. This chart itself ignores the value.
enabled: true

# With watchNamespaces or watchNamespace, create the ConfigMap atomicraft-image in each of those
# namespaces. The chart atomic-cluster takes the image for `helm test` from it.
shareImageName: true

# Up to 50 namespaces to watch, with a Role in each. Empty means all namespaces. Only then can the
# operator read nodes and persistent volumes, and replace members whose node no longer exists.
watchNamespaces: []

# One namespace to watch, instead of watchNamespaces. It requires you to set guardPolicies.enabled.
watchNamespace: ''

# Number of operator pods. One is the leader; a standby takes over within seconds. With more than
# one, the chart adds a PodDisruptionBudget.
replicas: 1

# Number of clusters that are reconciled concurrently.
workers: 16

# Maximum number of concurrent rolling updates caused only by an operator upgrade. Rolling updates
# caused by a spec change are not limited.
maxConcurrentRolls: 1

# Minimum log level: error, warn, info or debug.
logLevel: info

crds:
  # Install and upgrade the CRDs with this release. Uninstalling the release keeps them and the
  # policy that guards them, because deleting a CRD deletes all clusters.
  enabled: true

# Add the custom resources of this chart to the built-in view, edit and admin roles. If
# this, crds.enabled and guardPolicies.enabled are all off, a release with watchNamespace creates no
# cluster-scoped objects.
aggregateRoles: true

guardPolicies:
  # Install admission policies that require the verb approve on atomicclusterrecoveries to approve a
  # recovery, allow only the operator to scale a cluster's StatefulSet, keep the operator from
  # updating or deleting other Secrets than its own, reject older CRDs, and require a confirmation to
  # delete a CRD or to change the destination of sequences. Also installs the ClusterRole
  # atomicraft-recovery-approver. true, false, or Auto (true, but refused with watchNamespace).
  enabled: Auto
  # If the release does not install the policies, the operator may lack permission to read them, and
  # then runs no recovery. Set to true if approval permissions are enforced by other means.
  elsewhere: false

# Resources of the operator's container. This and the following pod settings also apply to the pod
# of `helm test`.
resources:
  requests:
    cpu: 50m
    memory: 192Mi
  limits:
    memory: 512Mi

# Security context of the operator's pods and of the test pod.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

# Omit runAsUser, runAsGroup and fsGroup from podSecurityContext, so that a platform such as
# OpenShift can assign them. Clusters have their own setting, spec.pod.platformAssignedUID.
platformAssignedUID: false

# Security context of the containers of those pods.
securityContext:
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
  readOnlyRootFilesystem: true

# Labels that the operator's node must have.
nodeSelector: {}

# Taints that the operator tolerates.
tolerations: []

# Affinity of the operator's pods. They always prefer to run on different nodes.
affinity: {}

# Priority class of the operator's pods.
priorityClassName: ''

# Runtime class of the operator's pods.
runtimeClassName: ''

# Scheduler of the operator's pods.
schedulerName: ''

# Additional labels of the operator's pods. They cannot replace those of the chart.
podLabels: {}

# Additional annotations of the operator's pods.
podAnnotations: {}

# Additional environment variables of the operator's container, as in a pod spec.
env: []

monitoring:
  # Additional labels of the metrics Service, the ServiceMonitor, the PrometheusRule and the
  # dashboards, such as {release: prometheus}. Each cluster has its own spec.monitoring.labels.
  labels: {}
  # Create a ServiceMonitor for the operator's metrics. Requires the Prometheus operator.
  serviceMonitor: false
  # Create alerts for the clusters and the operator. Requires the Prometheus operator. Most cluster
  # alerts need spec.monitoring.serviceMonitor: Enabled in the AtomicCluster; the other alerts need
  # serviceMonitor above.
  prometheusRule: false
  # Absolute URL of your copy of docs/runbooks/alerts.md. If it is set, each alert has a
  # `runbook_url` that links to its section there.
  runbook: ''
  # Create the cluster and operator dashboards as ConfigMaps with the label grafana_dashboard, which
  # the Grafana sidecar discovers.
  dashboards: false
