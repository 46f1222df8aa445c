# Requests a recovery plan for a cluster that has lost its quorum. The operator also creates one
# automatically. The plan runs only after a user with the verb `approve` on atomicclusterrecoveries
# approves it with `kubectl atomic recover approve counters --plan HASH`.
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicClusterRecovery
metadata:
  name: counters-1
spec:
  clusterName: counters
  # To replace all data with a backup, also in a healthy cluster: its name, latest, or a time.
  # fromBackup: latest
  # Members to continue with. Default: all members whose disk is readable and has the latest
  # lineage.
  survivors: []
  # Members whose disk could not be inspected and is not known to be lost. Writes that only they
  # hold are discarded. The plan lists the members to name here. Requires the verb `approve`.
  acceptMissing: []
  # Members that may still be running and could form the old quorum. The plan lists the members to
  # name here. Requires the verb `approve`.
  acceptUnfenced: []
  # After the reset the cluster serves reads. It accepts writes once `resolution` is set to Reopen.
  reopen: Manual
