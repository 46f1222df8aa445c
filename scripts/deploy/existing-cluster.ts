import { ADMIN_MANAGER } from '../../operator/api/field-manager.ts';
import { BUILDER_NAMES, buildImage, findBuilder } from './builder.ts';
import {
  findDevelopmentCluster,
  loadImage,
  whyRegistryIsNeeded,
  type DevelopmentCluster,
} from './development-cluster.ts';
import type { DeployFlags } from './flags.ts';
import { LOADED_REPOSITORY, referenceText, type ImageReference } from './image-reference.ts';
import {
  checkConnection,
  checkHelm,
  contextClients,
  currentContext,
  nodePlatforms,
} from './kube-context.ts';
import { checkManifestsFile, writeManifests } from './manifests.ts';
import { OperatorRelease, RELEASE, type ClusterClients } from './operator-release.ts';
import { checkRegistry, pushImage } from './registry.ts';
import { explain, print, shellWord, step } from './terminal.ts';

/** Where the image goes: to the nodes of `cluster` if it is set, otherwise to the registry. */
type Destination = { readonly repository: string; readonly cluster?: DevelopmentCluster };

/** Builds the image, makes it available to the user's cluster, and installs the operator. */
export async function deployToExistingCluster(
  flags: DeployFlags,
  signal: AbortSignal,
): Promise<void> {
  if (flags.manifests === undefined) await install(flags, signal);
  else await prepareManifests(flags.manifests, flags, signal);
}

async function install(flags: DeployFlags, signal: AbortSignal): Promise<void> {
  const context = await announceContext(flags, signal);
  const destination = await findDestination(context, flags, signal);
  const clients = contextClients(context, signal);
  const release = new OperatorRelease(clients, flags);
  await step('Checking the cluster', async () => {
    await checkHelm(signal);
    await checkConnection(context, clients);
    await release.dryRun(destination.repository);
  });
  const platform = flags.platform ?? (await choosePlatform(clients));
  const image = await publishImage(destination, { ...flags, platform }, signal);
  await step(`Installing the operator in namespace ${flags.namespace}`, () =>
    release.install(image, signal),
  );
  print(`\nThe operator runs ${referenceText(image)}.`);
  await printNextSteps(flags, clients, image);
}

async function prepareManifests(
  file: string,
  flags: DeployFlags,
  signal: AbortSignal,
): Promise<void> {
  checkManifestsFile(file);
  // The manifests may be meant for a cluster that this machine cannot reach.
  const destination =
    flags.registry === undefined
      ? await findDestination(await announceContext(flags, signal), flags, signal)
      : { repository: flags.registry };
  writeManifests(file, await publishImage(destination, flags, signal));
  print('\nNothing has been installed. To install or upgrade the operator:');
  print(`  kubectl${contextFlag('--context', flags)} apply --server-side -f ${shellWord(file)}`);
}

async function announceContext(flags: DeployFlags, signal: AbortSignal): Promise<string> {
  const context = flags.context ?? (await currentContext(signal));
  print(`Kubernetes context: ${context}`);
  return context;
}

async function findDestination(
  context: string,
  { registry }: DeployFlags,
  signal: AbortSignal,
): Promise<Destination> {
  const cluster = await findDevelopmentCluster(context, signal);
  if (registry !== undefined) {
    // On kind, --registry only names the image.
    return { repository: registry, ...(cluster?.tool === 'kind' && { cluster }) };
  }
  if (cluster !== undefined) return { repository: LOADED_REPOSITORY, cluster };
  throw new Error(
    `${whyRegistryIsNeeded(context)}. Name a registry: npm run deploy -- --registry HOST/NAME`,
  );
}

async function choosePlatform(clients: ClusterClients): Promise<string | undefined> {
  const platforms = await nodePlatforms(clients);
  if (platforms.length <= 1) return platforms[0];
  throw new Error(
    `the nodes have several platforms (${platforms.join(', ')}), and the image is built for one. ` +
      'Choose it with --platform, and keep the pods on those nodes with ' +
      `--set 'nodeSelector.kubernetes\\.io/arch=ARCH' and each cluster's spec.pod.nodeSelector.`,
  );
}

async function publishImage(
  { repository, cluster }: Destination,
  flags: Omit<DeployFlags, 'platform'> & { readonly platform?: string | undefined },
  signal: AbortSignal,
): Promise<ImageReference> {
  const { baseImage, platform } = flags;
  const candidates = flags.builder === undefined ? BUILDER_NAMES : [flags.builder];
  const builder = await findBuilder(candidates, signal);
  const registry = { builder, repository, insecure: flags.insecureRegistry };
  if (cluster === undefined) {
    await step('Checking the registry', () => checkRegistry(registry, signal));
  }
  const image = await step(`Building the image with ${builder}`, () =>
    buildImage(builder, { repository, baseImage, platform }, signal),
  );
  if (cluster === undefined) {
    await step(`Pushing ${referenceText(image)}`, () => pushImage(registry, image, signal));
  } else {
    const name = referenceText(image);
    await step(`Loading ${name} into the ${cluster.tool} cluster ${cluster.name}`, () =>
      loadImage(cluster, { builder, name }, signal),
    ).catch(
      explain('load the image', 'Check that all nodes are running and have free disk space.'),
    );
  }
  return image;
}

async function printNextSteps(
  flags: DeployFlags,
  clients: ClusterClients,
  image: ImageReference,
): Promise<void> {
  const kubectl = `kubectl${contextFlag('--context', flags)}`;
  print('To test it:');
  print(`  helm${contextFlag('--kube-context', flags)} test ${RELEASE} -n ${flags.namespace}`);
  const clusters = await listClusters(clients);
  if (clusters.length === 0) {
    print('To create a cluster of three servers:');
    print(`  ${kubectl} apply -f deploy/examples/minimal.yaml`);
  }
  const outdated = clusters.filter(({ version }) => version !== image.tag);
  if (outdated.length > 0) print('Existing clusters keep their version. To update them:');
  const patch = shellWord(JSON.stringify({ spec: { version: image.tag } }));
  for (const { namespace, name } of outdated) {
    print(
      `  ${kubectl} -n ${namespace} patch ac/${name} --type=merge -p ${patch} --field-manager=${ADMIN_MANAGER}`,
    );
  }
}

type ClusterVersion = Readonly<Record<'namespace' | 'name' | 'version', string>>;

/** Returns no clusters if the user may not list them in all namespaces. */
async function listClusters(clients: ClusterClients): Promise<readonly ClusterVersion[]> {
  const fields = '{.metadata.namespace} {.metadata.name} {.status.version}';
  const format = `-o=jsonpath={range .items[*]}${fields}{"\\n"}{end}`;
  const output = await clients
    .kubectl('get', 'atomicclusters.atomicraft.dev', '--all-namespaces', format)
    .catch(() => '');
  return (output.match(/.+/g) ?? []).map((line) => {
    const [namespace = '', name = '', version = ''] = line.split(' ');
    return { namespace, name, version };
  });
}

function contextFlag(flag: string, { context }: DeployFlags): string {
  return context === undefined ? '' : ` ${flag} ${shellWord(context)}`;
}
