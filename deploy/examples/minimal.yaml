# Three servers with the default storage class. Only the user `default` may connect; its credentials
# are in the Secret counters-user-default.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec: {}
