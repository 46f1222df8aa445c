# Three servers with the default storage class.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec: {}
