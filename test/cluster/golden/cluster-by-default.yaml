---
# Source: atomic-cluster/templates/cluster.yaml
apiVersion: atomicraft.dev/v1alpha1
kind: AtomicCluster
metadata:
  name: release
  namespace: space
  labels:
    app.kubernetes.io/name: atomic-cluster
    app.kubernetes.io/instance: release
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: atomic-cluster-0.9.0
spec:
  {}
