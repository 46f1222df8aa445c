import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import type { DeployFlags } from './flags.ts';
import { LOADED_REPOSITORY, referenceText, type ImageReference } from './image-reference.ts';
import { explain, messageOf } from './terminal.ts';

/** Runs kubectl or Helm against one cluster and resolves with the output. */
export type ClusterClients = {
  readonly kubectl: (...args: readonly string[]) => Promise<string>;
  readonly helm: (...args: readonly string[]) => Promise<string>;
};

export const RELEASE = 'atomic-operator';

/** Finds the release's objects even if a value overrides their names. */
const SELECTOR = `--selector=app.kubernetes.io/instance=${RELEASE}`;
const CHART = resolve(import.meta.dirname, '../../helm/atomic-operator');
const ROLLOUT_TIMEOUT_MS = 300_000;
const RETRY_DELAY_MS = 500;

const PULL_REMEDY =
  'The nodes must be able to pull from the registry. If it requires a login, create a pull Secret ' +
  "in the operator's namespace and add: --set 'image.pullSecrets[0].name=SECRET'";

const LOAD_REMEDY =
  'A node lacks the image that was loaded. Check that all nodes are running and have free disk ' +
  'space, and that image.pullPolicy is not Always. Then run the command again.';

const containerStatus = z.object({
  state: z.object({
    waiting: z.object({ reason: z.string(), message: z.string().default('') }).optional(),
  }),
});

const podList = z.object({
  items: z.array(
    z.object({
      spec: z.object({ containers: z.array(z.object({ image: z.string() })) }),
      status: z.object({ containerStatuses: z.array(containerStatus).default([]) }),
    }),
  ),
});

/** The Helm release of the operator. */
export class OperatorRelease {
  readonly #clients: ClusterClients;
  readonly #flags: Pick<DeployFlags, 'namespace' | 'set' | 'values'>;

  constructor(clients: ClusterClients, flags: Pick<DeployFlags, 'namespace' | 'set' | 'values'>) {
    this.#clients = clients;
    this.#flags = flags;
  }

  /** Detects invalid values, an unsupported cluster and objects of another installation. */
  async dryRun(repository: string): Promise<void> {
    await this.#upgrade({ repository, tag: 'dry-run' }, '--dry-run=server');
  }

  /** Installs or upgrades the release, and resolves when the operator runs `image`. */
  async install(image: ImageReference, signal: AbortSignal): Promise<void> {
    await this.#upgrade(image);
    await this.#waitForRollout(image, signal);
  }

  async #upgrade(image: ImageReference, ...extra: readonly string[]): Promise<void> {
    const { namespace, set, values } = this.#flags;
    const args = [
      `--namespace=${namespace}`,
      '--create-namespace',
      // Keeps the values of earlier runs, and takes new defaults from the chart.
      '--reset-then-reuse-values',
      ...values.map((file) => `--values=${file}`),
      ...set.map((value) => `--set=${value}`),
      `--set-string=image.repository=${image.repository}`,
      `--set-string=image.tag=${image.tag}`,
      // A digest from an earlier installation would override the tag.
      '--set-string=image.digest=',
      ...extra,
    ];
    try {
      await this.#clients.helm('upgrade', '--install', RELEASE, CHART, ...args);
    } catch (error) {
      explain('install the operator chart', helmRemedy(messageOf(error), namespace))(error);
    }
  }

  /** Unlike Helm's --wait, reports a pod that cannot start without waiting for the timeout. */
  async #waitForRollout(image: ImageReference, signal: AbortSignal): Promise<void> {
    const deadline = performance.now() + ROLLOUT_TIMEOUT_MS;
    const fail = explain(
      'start the operator',
      `See: kubectl -n ${this.#flags.namespace} events --types=Warning`,
    );
    for (;;) {
      try {
        await this.#kubectl('rollout', 'status', 'deployment', SELECTOR, '--timeout=5s');
        return;
      } catch (error) {
        if (performance.now() > deadline) fail(error);
      }
      await sleep(RETRY_DELAY_MS, undefined, { signal });
      await this.#checkPods(image);
    }
  }

  async #checkPods(image: ImageReference): Promise<void> {
    const pods = podList.parse(JSON.parse(await this.#kubectl('get', 'pods', SELECTOR, '-o=json')));
    const states = pods.items
      .filter(({ spec }) => spec.containers.some((one) => one.image === referenceText(image)))
      .flatMap(({ status }) => status.containerStatuses.flatMap((one) => one.state.waiting ?? []));
    for (const { reason, message } of states) {
      const remedy = this.#podRemedy(reason, image);
      if (remedy !== undefined) explain('start the operator', remedy)(`${reason}: ${message}`);
    }
  }

  #podRemedy(reason: string, image: ImageReference): string | undefined {
    if (/ImagePullBackOff|ErrImageNeverPull|InvalidImageName/.test(reason)) {
      return image.repository === LOADED_REPOSITORY ? LOAD_REMEDY : PULL_REMEDY;
    }
    if (reason !== 'CrashLoopBackOff') return undefined;
    return `See: kubectl -n ${this.#flags.namespace} logs -l app.kubernetes.io/instance=${RELEASE}`;
  }

  #kubectl(...args: readonly string[]): Promise<string> {
    return this.#clients.kubectl(`--namespace=${this.#flags.namespace}`, ...args);
  }
}

function helmRemedy(output: string, namespace: string): string {
  if (/forbidden/i.test(output)) return 'Use an account that may create CRDs and cluster roles.';
  if (/ownership metadata/.test(output)) {
    return (
      'The operator is already installed in another way. Pass the --namespace of its release, ' +
      'or --manifests FILE if it was installed with kubectl apply.'
    );
  }
  if (/another operation/.test(output)) {
    return `If no other installation is running, run: helm rollback ${RELEASE} -n ${namespace}`;
  }
  return 'helm/atomic-operator/values.yaml describes the values for --set and --values.';
}
