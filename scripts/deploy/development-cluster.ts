// Clusters on the user's machine, whose nodes can receive an image without a registry.
import { join } from 'node:path';
import { z } from 'zod';
import { run } from '../local-kubernetes/command.ts';
import type { BuilderName } from './builder.ts';
import { contextClients } from './kube-context.ts';
import { temporaryFolder } from './temporary-folder.ts';

export type DevelopmentCluster = {
  readonly tool: 'kind' | 'k3d' | 'minikube' | 'Docker Desktop';
  readonly name: string;
};

/** An image in the store of the program that built it. `name` includes the tag. */
type StoredImage = { readonly builder: BuilderName; readonly name: string };

const DOCKER_DESKTOP_CONTEXT = 'docker-desktop';

/** These tools name a context TOOL-CLUSTER. Each line of their list starts with a cluster's name. */
const PREFIXING_TOOLS = [
  { tool: 'kind', list: ['get', 'clusters'] },
  { tool: 'k3d', list: ['cluster', 'list', '--no-headers'] },
] as const;

const MinikubeProfiles = z.object({ valid: z.array(z.object({ Name: z.string() })) });

/** Returns the cluster of a context, if the tool that created it finds it on this machine. */
export async function findDevelopmentCluster(
  context: string,
  signal: AbortSignal,
): Promise<DevelopmentCluster | undefined> {
  const outputOf = (program: string, args: readonly string[]): Promise<string> =>
    run(program, args, { signal }).catch(() => '');
  for (const { tool, list } of PREFIXING_TOOLS) {
    if (!context.startsWith(`${tool}-`)) continue;
    const name = context.slice(tool.length + 1);
    if ((await outputOf(tool, list)).match(/^\S+/gm)?.includes(name) === true)
      return { tool, name };
  }
  if (context === DOCKER_DESKTOP_CONTEXT) {
    const engine = await outputOf('docker', ['info', '--format={{.OperatingSystem}}']);
    if (engine.includes('Docker Desktop')) return { tool: 'Docker Desktop', name: context };
  }
  // minikube names a context after its profile, which can have any name.
  const profiles = await minikubeProfiles(signal).catch((): string[] => []);
  return profiles.includes(context) ? { tool: 'minikube', name: context } : undefined;
}

async function minikubeProfiles(signal: AbortSignal): Promise<string[]> {
  const output = await run('minikube', ['profile', 'list', '--light', '--output=json'], { signal });
  return MinikubeProfiles.parse(JSON.parse(output)).valid.map(({ Name }) => Name);
}

/** Explains why `findDevelopmentCluster` found no cluster for a context. */
export function whyRegistryIsNeeded(context: string): string {
  const notListed = (tool: string, list: readonly string[]): string =>
    `${tool} is not installed, or "${tool} ${list.join(' ')}" does not list the cluster of ${context}`;
  const prefixing = PREFIXING_TOOLS.find(({ tool }) => context.startsWith(`${tool}-`));
  if (prefixing !== undefined) return notListed(prefixing.tool, prefixing.list);
  if (context === 'minikube') return notListed('minikube', ['profile', 'list']);
  if (context === DOCKER_DESKTOP_CONTEXT) {
    return 'Docker Desktop is not running, or docker uses another engine (see "docker context ls")';
  }
  return `the nodes of ${context} need a registry to pull the image from`;
}

/** Copies an image from the builder's store to all nodes of a cluster. */
export async function loadImage(
  { tool, name }: DevelopmentCluster,
  image: StoredImage,
  signal: AbortSignal,
): Promise<void> {
  if (tool === 'kind' && image.builder === 'docker') {
    await run('kind', ['load', 'docker-image', image.name, `--name=${name}`], { signal });
    return;
  }
  // An archive also works if the cluster and the builder use different container engines.
  using folder = temporaryFolder();
  const archive = join(folder.path, 'image.tar');
  await saveImage(image, archive, signal);
  switch (tool) {
    case 'kind':
      await run('kind', ['load', 'image-archive', archive, `--name=${name}`], { signal });
      return;
    case 'k3d':
      await run('k3d', ['image', 'import', archive, `--cluster=${name}`], { signal });
      return;
    case 'minikube':
      await run('minikube', ['image', 'load', archive, `--profile=${name}`], { signal });
      await checkMinikubeHas(image.name, name, signal);
      return;
    case 'Docker Desktop':
      await loadIntoDockerDesktop(archive, signal);
  }
}

async function saveImage(
  { builder, name }: StoredImage,
  archive: string,
  signal: AbortSignal,
): Promise<void> {
  const args =
    builder === 'docker'
      ? ['save', `--output=${archive}`, name]
      : ['push', name, `docker-archive:${archive}:${name}`];
  await run(builder, args, { signal });
}

/** A failed load can exit with status 0: https://github.com/kubernetes/minikube/issues/23471 */
async function checkMinikubeHas(
  image: string,
  profile: string,
  signal: AbortSignal,
): Promise<void> {
  const images = await run('minikube', ['image', 'ls', `--profile=${profile}`], { signal });
  if (!images.includes(image)) throw new Error(`"minikube image ls" does not list ${image}`);
}

/**
 * With the kubeadm provisioner, the only node runs pods in Docker's own engine. With the kind
 * provisioner, each node is a container with its own containerd, and kind need not be installed.
 */
async function loadIntoDockerDesktop(archive: string, signal: AbortSignal): Promise<void> {
  const fields = '{.metadata.name} {.status.nodeInfo.containerRuntimeVersion}';
  const format = `-o=jsonpath={range .items[*]}${fields}{"\\n"}{end}`;
  const nodes = await contextClients(DOCKER_DESKTOP_CONTEXT, signal).kubectl(
    'get',
    'nodes',
    format,
  );
  for (const line of nodes.match(/.+/g) ?? []) {
    const [node = '', runtime = ''] = line.split(' ');
    const args = runtime.startsWith('docker:')
      ? ['load']
      : ['exec', '--interactive', node, 'ctr', '--namespace=k8s.io', 'images', 'import', '-'];
    await run('docker', args, { inputFile: archive, signal });
  }
}
