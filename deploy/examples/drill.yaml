# Three servers for the disaster recovery drill in docs/runbooks/recovery.md. The operator reports quorum
# loss after seconds instead of minutes. Do not use these settings in production.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec:
  memberLossGracePeriod: 15s
  disasterRecovery:
    quorumLossGracePeriod: 15s
