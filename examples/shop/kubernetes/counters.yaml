apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: counters
spec:
  replicas: 3
  backup:
    destination:
      s3:
        url: s3://backups/counters
        endpoint: http://s3:8333
        secretName: s3
  # Order numbers and the fencing numbers of locks must not repeat after a recovery.
  sequences:
    - { keyspace: default, prefix: orders, step: 1000000 }
    - { keyspace: default, prefix: 'fence:', step: 1000000 }
  disasterRecovery:
    quorumLossGracePeriod: 15s # For the tutorial. The default is 5m.
