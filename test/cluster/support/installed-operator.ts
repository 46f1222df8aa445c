// The operator, installed with its chart, so that it has only the permissions that it has in production.
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { helm, OPERATOR_CHART } from './helm.ts';
import { installCrds } from './install.ts';
import { killContainers } from './kill-containers.ts';
import { kubectl } from './kubectl.ts';

/** The operator's namespace, which the caller creates. */
export const SYSTEM = 'installed-system';
const RELEASE = 'installed-operator';

/** An operator watches all namespaces, or only `watched`, after which its release is named. */
const releaseOf = (watched?: string): string => watched ?? RELEASE;
const selectorOf = (watched?: string): string => `app.kubernetes.io/instance=${releaseOf(watched)}`;

export const operatorUser = (watched: string): string =>
  `system:serviceaccount:${SYSTEM}:${releaseOf(watched)}`;

/** `flags` are passed to Helm. */
export async function installOperator(
  watched?: string,
  ...flags: readonly string[]
): Promise<void> {
  const [repository = '', tag = ''] = PRODUCT_IMAGE.split(/:(?=[^:]*$)/);
  const values = `--set=image.repository=${repository},image.tag=${tag},crds.enabled=false`;
  await installCrds();
  const scope =
    watched === undefined ? [] : [`--set=watchNamespace=${watched},aggregateRoles=false`];
  await helm(
    'install',
    releaseOf(watched),
    OPERATOR_CHART,
    '-n',
    SYSTEM,
    values,
    ...scope,
    ...flags,
  );
}

export async function uninstallOperator(watched?: string): Promise<void> {
  await helm('uninstall', releaseOf(watched), '-n', SYSTEM, '--ignore-not-found');
}

/** Kills the operator's process. The kubelet then restarts it. */
export function killOperator(watched?: string): Promise<void> {
  return killContainers(SYSTEM, selectorOf(watched));
}

/** Moves the operator to a node, so that it outlasts the others. */
export async function moveOperator(node: string): Promise<void> {
  const spec = { template: { spec: { nodeSelector: { 'kubernetes.io/hostname': node } } } };
  await kubectl('-n', SYSTEM, 'patch', `deployment/${RELEASE}`, '-p', JSON.stringify({ spec }));
  await eventually(`the operator runs only on ${node}`, async () => {
    const format = '-o=jsonpath={.items[*].spec.nodeName}';
    const nodes = await kubectl('-n', SYSTEM, 'get', 'pods', '-l', selectorOf(), format);
    return nodes.split(' ').every((one) => one === node);
  });
}
