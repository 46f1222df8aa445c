#!/usr/bin/env bash
# The init process of one node, run in the node's namespaces. NODE_FOLDER holds the node's
# configuration and disk, PROGRAMS the Kubernetes binaries, and IMAGES the image archives to import.
set -euo pipefail
if [ $$ -ne 1 ]; then
  echo 'node.sh must run as PID 1 of a new PID namespace' >&2
  exit 1
fi
hostname "$NODE_NAME"

# kubelet and containerd use fixed paths, so each node mounts its own folders there.
mount -t tmpfs tmpfs /run
mkdir -p /run/netns /run/lock
for path in /var/lib/kubelet /var/lib/containerd /var/log/pods /var/log/containers /etc/cni/net.d; do
  mkdir -p "$path" "$NODE_FOLDER/disk$path"
  mount --bind "$NODE_FOLDER/disk$path" "$path"
done
mount --make-shared /var/lib/kubelet
cp "$NODE_FOLDER/cni.conflist" /etc/cni/net.d/10-bridge.conflist

# kubelet would set these sysctls. Mount files with its values over them, to leave the host unchanged.
while read -r setting value; do
  shown=$NODE_FOLDER/settings/${setting//\//_}
  mkdir -p "${shown%/*}"
  echo "$value" >"$shown"
  mount --bind "$shown" "/proc/sys/$setting"
done <<'SETTINGS'
vm/overcommit_memory 1
vm/panic_on_oom 0
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
SETTINGS

start() {
  local name=$1
  shift
  "$@" >>"$NODE_FOLDER/$name.log" 2>&1 &
}

start containerd containerd --config "$NODE_FOLDER/containerd.toml"
until ctr version >/dev/null 2>&1; do sleep 0.05; done
# A restarted node already has the images.
loaded=$NODE_FOLDER/images-are-loaded
if [ ! -e "$loaded" ]; then
  for image in "$IMAGES"/*.tar; do
    ctr --namespace k8s.io images import --all-platforms "$image" >>"$NODE_FOLDER/images.log" 2>&1
  done
  # The upgrade tests use the same image under a second tag.
  ctr --namespace k8s.io images tag registry.local/atomicraft:test \
    registry.local/atomicraft:test-next >>"$NODE_FOLDER/images.log" 2>&1
  # containerd finds an image by digest only under a name that contains the digest.
  digest=$(ctr --namespace k8s.io images list name==registry.local/atomicraft:test | grep -om1 'sha256:[0-9a-f]*')
  ctr --namespace k8s.io images tag registry.local/atomicraft:test \
    "registry.local/atomicraft@$digest" >>"$NODE_FOLDER/images.log" 2>&1
  touch "$loaded"
fi
start kubelet "$PROGRAMS/kubelet" --config="$NODE_FOLDER/kubelet.json" \
  --kubeconfig="$PKI/node-$NODE_NAME.kubeconfig" --hostname-override="$NODE_NAME" \
  --node-ip="$NODE_IP" --node-labels="topology.kubernetes.io/zone=zone-$NODE_NAME"
start kube-proxy "$PROGRAMS/kube-proxy" --kubeconfig="$PKI/proxy.kubeconfig" \
  --hostname-override="$NODE_NAME" --cluster-cidr="$POD_RANGE" --proxy-mode=iptables \
  --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 \
  --conntrack-tcp-timeout-close-wait=0

# Reap orphaned processes until the node is killed.
while :; do wait -n || sleep 0.2; done
