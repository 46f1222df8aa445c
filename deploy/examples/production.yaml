# Five servers on separate nodes. The cluster tolerates the loss of two.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec:
  replicas: 5
  storage:
    size: 20Gi
  disruption:
    spread:
      hosts: Required
      zones: Preferred
  pod:
    resources:
      requests: { cpu: '1', memory: 1Gi }
      limits: { memory: 2Gi }
  memberLossGracePeriod: 10m
