# Any field of an AtomicCluster's spec can be set here; see docs/reference/atomic-cluster.md.
# Omitted fields get the CRD's defaults. The exception is `replicas`: an upgrade applies it only if
# the value has changed, and otherwise keeps the current size, such as one set by kubectl scale.
#
# replicas: 3
# storage:
#   size: 10Gi

# Name of the AtomicCluster; default: the name of the release.
nameOverride: ''

# Annotations of the AtomicCluster.
annotations: {}

test:
  # Image for `helm test`, which writes to counter 9007199254740991. Default: the image given by
  # `image` and `version`, otherwise that of the installed operator.
  image: ''
  # Secret with the client certificate for `helm test` when `tls` is set. Default: the members'
  # Secret.
  tlsSecretName: ''
