// What a careful administrator does about the accidents that the operator leaves to a person.
import { ATOMIC_CLUSTER_RECOVERY } from '../../../operator/api/atomic-cluster-recovery.ts';
import { isFinished, type RecoveryObject } from '../../../operator/recovery/recovery-object.ts';
import * as types from '../../../operator/resources/resource-types.ts';
import { CLUSTER, type World } from './world.ts';

/** Marks what an accident has added to an object. */
export const EDIT_MARK = 'added-by-a-person';
/** The Services that accidents edit and delete. */
export const SERVICE_NAMES = ['c0', 'c0-leader', 'c0-peer', 'c0-0'];
/** Only guards against a hang. */
const WAIT_S = 900;

/** The cluster did not reach a state for which the administrator waits. */
export class Stuck extends Error {}

async function waitFor(world: World, what: string, isDone: () => boolean): Promise<void> {
  if (await world.run(WAIT_S, isDone)) return;
  const { conditions = [] } = world.kubernetes.cluster(0)?.status ?? {};
  const shown = conditions.filter(({ type }) => ['Ready', 'Reconciling', 'Stalled'].includes(type));
  const lines = shown.map(({ type, reason, message }) => `${type}/${reason}: ${message}`);
  const { state = 'none', message = '' } = openRecovery(world)?.status ?? {};
  throw new Stuck(
    [`waited in vain for ${what}`, ...lines, `recovery: ${state} ${message}`].join('\n'),
  );
}

function openRecovery({ api }: World): RecoveryObject | undefined {
  return api.peekAll<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY).findLast((one) => !isFinished(one));
}

/** Gives the operator back its access to the members. */
export async function restoreOperator(world: World): Promise<void> {
  world.note('start and reconnect the operator');
  world.startOperator();
  world.cutOff.clear();
  await world.run(15);
  await waitFor(world, 'the Secret to reach the members', () => world.isAttended);
}

/** Approves the operator's plan for the loss of these members, and waits until writes resume. */
export async function recover(world: World, lost: readonly string[]): Promise<void> {
  const change = (spec: Partial<RecoveryObject['spec']>): void => {
    world.edit(ATOMIC_CLUSTER_RECOVERY, openRecovery(world)?.metadata.name ?? '', { spec });
  };
  await waitFor(world, 'a plan', () => {
    const { state } = openRecovery(world)?.status ?? {};
    if (state === 'Incomplete') change({ acceptMissing: [...lost] });
    return state === 'Planned';
  });
  const { plan } = openRecovery(world)?.status ?? {};
  if (plan === undefined) throw new Stuck('a planned recovery has no plan');
  world.note(`approve a recovery with ${plan.survivors.join(', ')}`);
  world.isRecovering = true;
  change({
    approvedPlanHash: plan.hash,
    acceptMissing: plan.needsAcceptMissing,
    acceptUnfenced: plan.needsAcceptUnfenced,
    reopen: 'Automatic',
  });
  await waitFor(world, 'the survivors to accept writes', () => {
    const { group, holders } = world.active();
    return group?.lineage === plan.newLineage && holders.every(({ disk }) => !disk.reset);
  });
  world.isRecovering = false;
}

/** Ends all accidents, and waits until the cluster is ready and its objects are restored. */
export async function heal(world: World): Promise<void> {
  const { kubernetes, api } = world;
  await restoreOperator(world);
  kubernetes.members.silent.clear();
  world.drained.clear();
  const replicas = Math.max(3, kubernetes.cluster(0)?.spec?.replicas ?? 0);
  // A new pod that an accident has partitioned fails its update, and a new strategy tries again.
  world.changeSpec({ hibernate: false, replicas, updateStrategy: { canaryDeadline: '3m' } });
  const isWhole = (): boolean => {
    const { group, holders } = world.active();
    const size = group?.voters.size ?? 0;
    return size >= replicas && holders.filter(world.participates).length === size;
  };
  for (;;) {
    await waitFor(world, 'all members to participate', isWhole);
    const affected = world.members().find(({ isClaimDeleted, pod }) => isClaimDeleted && pod);
    if (affected === undefined) break;
    world.note(`delete the pod ${affected.name}, whose claim is being deleted`);
    api.remove(types.PODS, { ...CLUSTER, name: affected.name });
    await world.run(2);
  }
  await world.run(60);
  await waitFor(world, 'Ready', () => kubernetes.settled() === 1 && isWhole());
  checkObjects(world);
  await waitFor(world, 'the budget to allow evictions', () =>
    world
      .members()
      .every(({ pod }) => !pod || kubernetes.disruptions.grants(pod, { dryRun: true })),
  );
}

function checkObjects({ api, kubernetes }: World): void {
  const owned = [types.SERVICES, types.DISRUPTION_BUDGETS, types.STATEFUL_SETS];
  for (const object of owned.flatMap((type) => api.peekAll(type))) {
    const [edit] =
      new RegExp(`${EDIT_MARK}|maxUnavailable|"Delete"`).exec(JSON.stringify(object)) ?? [];
    if (edit !== undefined)
      throw new Stuck(`${object.kind ?? ''} ${object.metadata.name} keeps ${edit}`);
  }
  for (const name of SERVICE_NAMES) {
    if (!api.peek(types.SERVICES, { ...CLUSTER, name })) throw new Stuck(`no Service ${name}`);
  }
  if (kubernetes.secret('c0-auth') === undefined) throw new Stuck('no Secret c0-auth');
}
