# One backup of the cluster in scheduled-backups.yaml, to the cluster's destination. To wait for it:
#
#   kubectl wait atomicbackup/before-upgrade --for=condition=Complete --timeout=10m
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicBackup
metadata:
  name: before-upgrade
spec:
  clusterName: counters
