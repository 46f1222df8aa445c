import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CONTROL_PLANE_IP, POD_RANGE, type NodeAddress } from './addresses.ts';
import { run } from './command.ts';
import { daemonPid, startDaemon } from './daemon.ts';
import { PAUSE_IMAGE } from './images.ts';
import { inNamespace } from './network.ts';
import { IMAGES_FOLDER, PKI_FOLDER, RUN_FOLDER } from './paths.ts';

const CGROUPS = '/sys/fs/cgroup';
const CPU_WEIGHT_FACTOR = 3;

/** Returns the daemon name of a node. */
export function nodeDaemon({ name }: NodeAddress): string {
  return `node-${name}`;
}

/** Starts a node: containerd, kubelet and kube-proxy in their own namespaces. */
export function startNode(node: NodeAddress, programs: string): void {
  const folder = join(RUN_FOLDER, node.name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'containerd.toml'), containerdConfiguration());
  writeFileSync(join(folder, 'cni.conflist'), JSON.stringify(podNetwork(node)));
  writeFileSync(join(folder, 'kubelet.json'), JSON.stringify(kubeletConfiguration(node, folder)));
  writeFileSync(join(folder, 'resolv.conf'), '');
  const groups = createControlGroups(node);
  const enter = groups.map((group) => `echo $$ >${group}/cgroup.procs`).join('; ');
  const namespaces = ['--mount', '--propagation', 'private', '--pid', '--fork', '--mount-proc'];
  const script = join(import.meta.dirname, 'node.sh');
  const unshare = ['unshare', ...namespaces, '--kill-child', '--uts', '--ipc', script].join(' ');
  const command = inNamespace(node.namespace, ['bash', '-c', `${enter}; exec ${unshare}`]);
  startDaemon(nodeDaemon(node), command, {
    NODE_NAME: node.name,
    NODE_IP: node.ip,
    NODE_FOLDER: folder,
    POD_RANGE,
    PROGRAMS: programs,
    PKI: PKI_FOLDER,
    IMAGES: IMAGES_FOLDER,
  });
}

/** Imports an OCI or Docker image archive into the containerd of a running node. */
export async function importImage(node: NodeAddress, archive: string): Promise<void> {
  await imagesCommand(node, ['import', archive]);
}

/** Gives an image on a running node an additional name. */
export async function tagImage(node: NodeAddress, image: string, name: string): Promise<void> {
  await imagesCommand(node, ['tag', '--force', image, name]);
}

async function imagesCommand(node: NodeAddress, args: readonly string[]): Promise<void> {
  const pid = daemonPid(nodeDaemon(node));
  if (pid === undefined) {
    throw new Error(`node ${node.name} is off; start it with: npm run cluster -- on ${node.name}`);
  }
  const socket = `/proc/${String(pid)}/root/run/containerd/containerd.sock`;
  await run('ctr', [`--address=${socket}`, '--namespace=k8s.io', 'images', ...args]);
}

/** Returns the folder of the cgroup `path` in each hierarchy. */
export function controlGroupsOf(path: string): readonly string[] {
  if (isCgroupV2()) return [join(CGROUPS, path)];
  const controllers = ['cpu', 'cpuacct', 'cpuset', 'memory', 'devices', 'freezer', 'blkio', 'pids'];
  const hierarchies = [...controllers, 'systemd'].map((name) => join(CGROUPS, name));
  return hierarchies.filter((folder) => existsSync(folder)).map((folder) => join(folder, path));
}

/**
 * Creates the cgroup root that kubelet requires, and returns the cgroups for the node's daemons.
 */
function createControlGroups({ name }: NodeAddress): readonly string[] {
  for (const path of ['k8s', `k8s/${name}`, `k8s/${name}/system`]) {
    for (const group of controlGroupsOf(path)) {
      mkdirSync(group, { recursive: true });
      if (isCgroupV2()) delegateControllers(join(group, '..'));
      if (!group.startsWith(join(CGROUPS, 'cpuset'))) continue;
      for (const file of ['cpuset.cpus', 'cpuset.mems']) {
        writeFileSync(join(group, file), readFileSync(join(group, '..', file)));
      }
    }
  }
  raiseCpuWeight();
  return controlGroupsOf(`k8s/${name}/system`);
}

/** By default, all nodes and pods together would get as much of a busy machine as one other process. */
function raiseCpuWeight(): void {
  const [file, standard] = isCgroupV2() ? ['k8s/cpu.weight', 100] : ['cpu/k8s/cpu.shares', 1_024];
  const path = join(CGROUPS, file);
  if (existsSync(path)) writeFileSync(path, String(CPU_WEIGHT_FACTOR * standard));
}

function isCgroupV2(): boolean {
  return existsSync(join(CGROUPS, 'cgroup.controllers'));
}

/** In cgroup v2, a cgroup has only the controllers that its parent enables for its children. */
function delegateControllers(parent: string): void {
  const controllers = readFileSync(join(parent, 'cgroup.controllers'), 'utf8').match(/\S+/g) ?? [];
  const enable = controllers.map((name) => `+${name}`).join(' ');
  writeFileSync(join(parent, 'cgroup.subtree_control'), enable);
}

function containerdConfiguration(): string {
  const cri = 'plugins."io.containerd.grpc.v1.cri"';
  return `version = 2
disabled_plugins = ["io.containerd.internal.v1.tracing", "io.containerd.tracing.processor.v1.otlp"]
[${cri}]
  sandbox_image = "${PAUSE_IMAGE}"
  disable_apparmor = true
  # The machine may lack the capability to lower a process's OOM score.
  restrict_oom_score_adj = true
  [${cri}.cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "/etc/cni/net.d"
  [${cri}.containerd]
    snapshotter = "overlayfs"
    default_runtime_name = "runc"
    [${cri}.containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
      [${cri}.containerd.runtimes.runc.options]
        SystemdCgroup = false
`;
}

function podNetwork({ podRange }: NodeAddress): unknown {
  const ipam = {
    type: 'host-local',
    dataDir: '/run/cni-addresses',
    ranges: [[{ subnet: podRange }]],
    routes: [{ dst: '0.0.0.0/0' }],
  };
  const bridge = { type: 'bridge', bridge: 'cni0', isGateway: true, hairpinMode: true, ipam };
  const ports = { type: 'portmap', capabilities: { portMappings: true } };
  return { cniVersion: '0.4.0', name: 'pods', plugins: [bridge, ports] };
}

function kubeletConfiguration({ name }: NodeAddress, folder: string): unknown {
  const pki = (file: string): string => join(PKI_FOLDER, file);
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    authentication: {
      anonymous: { enabled: false },
      webhook: { enabled: true },
      x509: { clientCAFile: pki('ca.crt') },
    },
    authorization: { mode: 'Webhook' },
    tlsCertFile: pki(`kubelet-${name}.crt`),
    tlsPrivateKeyFile: pki(`kubelet-${name}.key`),
    containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
    cgroupDriver: 'cgroupfs',
    cgroupRoot: `/k8s/${name}`,
    failCgroupV1: false,
    failSwapOn: false,
    clusterDNS: [CONTROL_PLANE_IP],
    clusterDomain: 'cluster.local',
    resolvConf: join(folder, 'resolv.conf'),
    enforceNodeAllocatable: ['pods'],
    evictionHard: {
      'memory.available': '100Mi',
      'nodefs.available': '1%',
      'imagefs.available': '1%',
      'nodefs.inodesFree': '1%',
    },
    imageGCHighThresholdPercent: 100,
    nodeStatusUpdateFrequency: '2s',
    nodeLeaseDurationSeconds: 10,
    // The default of one minute would delay updates of mounted Secrets.
    syncFrequency: '5s',
    oomScoreAdj: 0,
    serializeImagePulls: false,
  };
}
