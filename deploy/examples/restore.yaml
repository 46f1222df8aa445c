# A new cluster with the data of the newest backup of scheduled-backups.yaml. It needs only the
# bucket and the Secret, so it can be in another namespace or Kubernetes cluster.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: restored
spec:
  bootstrap:
    restoreFrom:
      location:
        s3:
          # If several clusters have backups here, append /CLUSTER_ID. To restore an older backup,
          # append /CLUSTER_ID/NAME.
          url: s3://backups/counters
          region: eu-central-1
          secretName: s3-credentials
