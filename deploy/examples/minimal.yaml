# Three servers with the default storage class. They require TLS, and only the user `default` may
# connect. Its URL is the key `url` of the Secret counters-user-default.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec: {}
