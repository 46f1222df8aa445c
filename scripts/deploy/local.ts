import { mkdirSync, rmSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { runClient } from '../local-kubernetes/clients.ts';
import { LOGS_FOLDER } from '../local-kubernetes/daemon.ts';
import { packImages, PRODUCT_IMAGE } from '../local-kubernetes/images.ts';
import { importProductImage, productImageHash } from '../local-kubernetes/image-import.ts';
import { CLUSTER_FOLDER } from '../local-kubernetes/paths.ts';
import { requireRootOnLinux } from '../local-kubernetes/requirements.ts';
import {
  clusterState,
  startTestCluster,
  stopTestCluster,
} from '../local-kubernetes/test-cluster.ts';
import { takePidFile } from '../start/pid-file.ts';
import type { DeployFlags } from './flags.ts';
import { contentReference, referenceText, type ImageReference } from './image-reference.ts';
import { OperatorRelease, type ClusterClients } from './operator-release.ts';
import { explain, indent, print, shellWord, step } from './terminal.ts';

const NODES = 3;
const PROJECT = resolve(import.meta.dirname, '../..');
const EXAMPLE = join(PROJECT, 'deploy/examples/minimal.yaml');
const PID_FILE = join(CLUSTER_FOLDER, 'deploy.pid');
const CLUSTER = 'ac/counters';

/**
 * Starts Kubernetes on this machine, installs the operator and creates the cluster `counters`. If
 * Kubernetes is already running, updates both to the current code and keeps the data.
 */
export async function deployLocally(flags: DeployFlags, signal: AbortSignal): Promise<void> {
  requireRootOnLinux();
  mkdirSync(CLUSTER_FOLDER, { recursive: true });
  const holder = takePidFile(PID_FILE, 'scripts/deploy.ts');
  if (holder !== undefined) {
    throw new Error(`process ${String(holder)} is already deploying; wait for it or stop it`);
  }
  using cleanup = new DisposableStack();
  cleanup.defer(() => {
    rmSync(PID_FILE, { force: true });
  });
  print('Using a Kubernetes cluster on this machine. Your kubeconfig is not used or changed.');
  if ((await clusterState()) === 'running') {
    await step('Kubernetes is already running; rebuilding the image', packImages);
    await installCounters(flags, signal);
  } else {
    await startAndInstall(flags, signal);
  }
  printNextSteps();
}

async function startAndInstall(flags: DeployFlags, signal: AbortSignal): Promise<void> {
  const printDetail = (line: string): void => {
    print(indent(line));
  };
  await step('Starting Kubernetes', () => startTestCluster(NODES, printDetail, signal));
  try {
    await installCounters(flags, signal);
  } catch (error) {
    if (signal.aborted) await step('Stopping Kubernetes', stopTestCluster);
    else print(`Kubernetes is still running. To stop it: ${npmRun()} cluster -- down`);
    throw error;
  }
}

async function installCounters(flags: DeployFlags, signal: AbortSignal): Promise<void> {
  const clients: ClusterClients = {
    kubectl: (...args) => runClient('kubectl', args, { signal }),
    helm: (...args) => runClient('helm', args, { signal }),
  };
  const repository = PRODUCT_IMAGE.slice(0, PRODUCT_IMAGE.lastIndexOf(':'));
  const image = contentReference(repository, productImageHash());
  await step(`Loading ${referenceText(image)} into the nodes`, () =>
    importProductImage(referenceText(image), signal),
  );
  await step(`Installing the operator in namespace ${flags.namespace}`, () =>
    new OperatorRelease(clients, flags).install(image, signal),
  );
  await step('Waiting for the cluster "counters"', () => applyCounters(clients, image));
}

async function applyCounters({ kubectl }: ClusterClients, image: ImageReference): Promise<void> {
  await kubectl('wait', 'crd/atomicclusters.atomicraft.dev', '--for=condition=Established');
  if ((await kubectl('get', CLUSTER, '--ignore-not-found', '-o=name')) === '') {
    await kubectl('apply', `--filename=${EXAMPLE}`);
  } else {
    // A cluster keeps its version when the operator is upgraded.
    const patch = JSON.stringify({ spec: { version: image.tag } });
    await kubectl('patch', CLUSTER, '--type=merge', `--patch=${patch}`);
  }
  const fail = explain(
    'get the cluster "counters" ready',
    `See: ${npmRun()} cluster:kubectl -- describe ${CLUSTER}\nKubernetes logs to ${LOGS_FOLDER}.`,
  );
  // The status names a new version only once the servers run it.
  for (const state of [`jsonpath={.status.version}=${image.tag}`, 'condition=Ready']) {
    await kubectl('wait', CLUSTER, `--for=${state}`, '--timeout=5m').catch(fail);
  }
}

function printNextSteps(): void {
  const kubectl = `${npmRun()} cluster:kubectl --`;
  print(`
The cluster "counters" is ready.
Count:
  ${kubectl} exec counters-0 -- atomic add page-views
  ${kubectl} exec counters-0 -- atomic get page-views
Applications take their URL from the Secret counters-user-default; see docs/guides/kubernetes-clients.md.
Scale:
  ${kubectl} scale ${CLUSTER} --replicas=5
  ${kubectl} wait ${CLUSTER} --for=condition=Ready --timeout=5m
  ${kubectl} get ac
Stop Kubernetes and delete its data:
  ${npmRun()} cluster -- down`);
}

/** Returns the start of a command that runs an npm script as root from the user's shell. */
function npmRun(): string {
  const { SUDO_COMMAND, INIT_CWD } = process.env;
  const usedSudo = SUDO_COMMAND?.includes('deploy') === true;
  const isInProject = !relative(PROJECT, INIT_CWD ?? PROJECT).startsWith('..');
  const prefix = isInProject ? '' : ` --prefix ${shellWord(PROJECT)}`;
  return `${usedSudo ? 'sudo ' : ''}npm${prefix} run -s`;
}
