// What `--help` prints below the flags of the plugin's commands.

export const PLUGIN_HELP = `
The plugin asks kubectl for the kubeconfig, so both use the same cluster and user. In a pod without
a kubeconfig, it uses the service account. A command that changes something first prints the
context and the namespace to standard error. Ctrl-C and --timeout end only the command: a backup,
restore or recovery continues.

Permissions, besides read access to atomicclusters, pods, persistentvolumeclaims and events:
  status            get on pods/proxy for the members' live state; list on pods in all namespaces
                    and get on the operator's Lease to check that the operator works
  report            get on pods/log and pods/proxy, also in the operator's namespace; list on pods
                    in all namespaces or in --operator-namespace; list on services, statefulsets,
                    jobs, poddisruptionbudgets, networkpolicies, atomicbackups,
                    atomicclusterrecoveries and events.events.k8s.io
  transfer-leader   get on the Secret NAME-auth and on pods/portforward, which also needs create
                    from Kubernetes 1.35
  pause, resume,    patch on atomicclusters
  hibernate, wake
  backup            create and get on atomicbackups
  restore           create on atomicclusters, and get on atomicbackups for --backup
  recover           create and patch on atomicclusterrecoveries, and approve to approve, reopen
                    or roll back
The plugin omits what you cannot read, and prints a kubectl auth can-i command for it.

Exit codes: 0 success, 1 failure, 2 invalid arguments.`;

export const STATUS_HELP = `
The leader, the log indexes and the errors of pods come directly from the members and from
Kubernetes, so status works while the operator is down. The rest is what the operator has recorded.
The first line warns if no operator pod is ready, if the operator has lost its Lease, or if it has
not observed the latest spec; in JSON, the warning is the field stale. With several operators, the
command does not check which one manages the cluster. A cluster that is not ready also shows its
latest events. explain is an alias of this command.`;

export const REPORT_HELP = `
The archive has the cluster's objects and events; the members' status, metrics and recent logs; the
operator's metrics and logs; and the errors of Jobs. Only you can read it, and report.json lists
its files. The command needs neither a quorum nor the operator. It lists the parts that are
missing, and still exits with 0.

A report omits:
  - Secrets, ConfigMaps, and the values of environment variables and of other programs' annotations
  - the logs and arguments of sidecars and init containers, and all commands, probes and hooks
  - logged operations, the requests in the audit log, and the prefixes of raises
  - log lines, text fields and event texts that the plugin does not know
  - the operator's log lines and metrics about other clusters
  - the credentials and queries of URLs

Read a report before you share it. It has labels, the addresses of pods and callers, and the names
of nodes, images, S3 buckets, Secrets, users, keyspaces and sequence rules. It also quotes errors
of other software, in which the plugin cannot recognize every secret.`;

export const RESTORE_HELP = `
The command never changes an existing cluster. The new cluster gets these settings of --like:
users, networkPolicy, resp, the TLS mode, tls.clientNames, replicas, version, image, raft, pod,
podTemplate, and the volumes' size and class. It gets no labels, annotations or other fields, such
as allowAnonymous, service, serviceAccount, backup and sequences. Without such a cluster, it has
only the user default, and accepts connections from any source.

Generated passwords and the CA are new, so the original's client certificates do not work. A user
with passwordSecretName has the same passwords on both clusters.`;

export const RECOVERY_PLAN_HELP = `
A choice of --survivors lasts until you pass --survivors all. A member whose pod cannot run cannot
be a survivor, even if the plan shows its log: fix the pod, or accept the loss of its data.

Later writes and backups do not change the plan of --from-backup. To select a newer backup, repeat
--from-backup latest.`;
