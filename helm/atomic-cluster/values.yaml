# Any field of an AtomicCluster's spec can be set here; see docs/reference/atomic-cluster.md.
# Omitted fields get the CRD's defaults. The exception is `replicas`: an upgrade applies it only if
# the value has changed, and otherwise keeps the current size, such as one set by kubectl scale.
#
# replicas: 3
# storage:
#   size: 10Gi
#
# Labels and annotations of every object that the operator creates; see docs/guides/pods.md.
#
# commonMetadata:
#   labels: { team: payments }
#
# Connect callers to a member in their own zone; see docs/guides/kubernetes-clients.md.
#
# service:
#   trafficDistribution: PreferSameZone # PreferClose on Kubernetes 1.31 to 1.33
#
# Users; see docs/guides/users.md. Without this list, the cluster has the user `default`.
#
# users:
#   - name: shop
#     limits: { memory: 64Mi, connections: 200 }
#
# A new cluster has TLS, with certificates that the operator issues; `tls: { mode: Disable }` turns it off.
# See docs/guides/kubernetes-security.md. The optional Secret has tls.crt and tls.key of a
# certificate that only clients see.
#
# tls:
#   publicSecretName: counters-public
#
# The applications that may connect. A namespace that denies all ingress needs this list.
#
# networkPolicy:
#   allowedSources:
#     - podSelector: { matchLabels: { app: shop } }
#
# Scheduled backups; see docs/guides/backup.md. The Secret has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
#
# backup:
#   schedule: '*/5 * * * *'
#   retention: { count: 12, hourly: 24, daily: 32 }
#   destination:
#     s3: { url: 's3://backups/counters', secretName: s3-credentials }
#
# A new cluster stalls if its destination holds backups. To restore the newest instead:
#
# bootstrap:
#   policy: RestoreIfPresent
#
# Keys that never repeat a number, whatever is lost; see docs/guides/sequences.md. They need an S3 destination.
#
# sequences:
#   - { keyspace: shop, prefix: orders, step: 1000000 }
#
# Start from a particular backup. This applies only to `helm install`. Keep the value in later
# upgrades: it cannot be changed or removed, and the restore does not run again.
#
# bootstrap:
#   restoreFrom:
#     location:
#       s3: { url: 's3://backups/counters', secretName: s3-credentials }

# Name of the AtomicCluster. Default: the name of the release. Changing the name in an upgrade
# deletes the cluster and creates an empty one.
nameOverride: ''

# The same as nameOverride, and takes precedence over it.
fullnameOverride: ''

# Additional labels of the AtomicCluster and the test pod. Changing them restarts no member. To
# label the objects that the operator creates, set `commonMetadata.labels`.
commonLabels: {}

# Values that a parent chart shares. This chart adds `global.commonLabels` to commonLabels, and
# ignores the others, so that they never restart members.
global: {}

# For the `condition` of a parent chart's dependency. This chart itself ignores the value.
enabled: true

# Annotations of the AtomicCluster.
annotations: {}

test:
  # Image for `helm test`, which writes to counter 9007199254740991. Default: the image given by
  # `image` and `version`, that of an operator which lists this namespace in watchNamespaces, or in
  # an upgrade the one that the cluster runs. Without any of these, the release has no test.
  image: ''
  # The user as which `helm test` runs. Default: the first that has a password and may write.
  user: ''
  # Secret with a client certificate for `helm test`, which `tls.clientNames` needs.
  # Do not name the members' Secret, which grants full control.
  tlsSecretName: ''
