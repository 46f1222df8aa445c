import {
  type Incarnation,
  type PeerId,
  compareLogIds,
  type Lineage,
  type LogId,
} from '../../../../common/model/ids.ts';
import { peersText } from '../../../../common/model/peer-id.ts';
import type { RaftState } from '../../core/state.ts';
import {
  afterPlan,
  LINEAGE_LENGTH_MAX,
  PLAN_HASH_PATTERN,
} from '../../../../common/model/lineage-path.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { Identity, ResetOrder } from '../../storage/meta/identity-storage.ts';
import { closedError, closedReasonOf } from '../closed-disk.ts';
import type { NodeEngine } from '../node-engine.ts';
import { setPhase } from './planned-reset-end.ts';
import { switchLineage } from './switch-lineage.ts';

/** A planned reset for one member, with the state that the plan observed on its disk. */
export type ResetPlan = Omit<ResetOrder, 'voters'> & {
  readonly voters: ReadonlySet<PeerId>;
  /** The disk must still have this state, or the plan is stale. */
  readonly expected: {
    readonly incarnation: Incarnation;
    readonly lineage: Lineage;
    readonly lastLog: LogId;
  };
};

/**
 * Phase one of a planned reset, run on each survivor. Checks that the disk is still as the plan
 * observed it, isolates the node and creates a safety copy. The node stays isolated, also after a
 * restart, until the plan is committed or undone. Idempotent; a retry completes the copy.
 *
 * @throws RaftError, with nothing changed: EINVAL for an invalid plan; ESTALE if the disk has
 * changed; EPERM if the group still has a quorum; EBUSY during another reset; EIO if the disk is
 * corrupt.
 * @throws RaftError ENOSPC or EIO if the copy fails. The reset stays prepared: retry or undo it.
 */
export async function prepareReset<Context>(
  engine: NodeEngine<Context>,
  plan: ResetPlan,
): Promise<void> {
  const { safetyCopy, dropSafetyCopy } = engine.storage;
  const disk = engine.identity();
  const { planHash, lineage, voters, term, lastLog } = plan;
  if (isCommitted(disk, planHash)) return;
  if (plan.replacement !== undefined) return prepareReplacement(engine, plan);
  if (disk.prepared?.planHash !== planHash) {
    checkPreconditions(plan, disk, engine.state);
    await checkDiskIntact(engine);
    // A snapshot from a leader of the old lineage would replace the log.
    engine.snapshots.abandonDownload();
    await dropSafetyCopy?.(planHash);
    // Check again: the state may have changed during the awaits above.
    checkPreconditions(plan, engine.identity(), engine.state);
    const prepared = { planHash, lineage, voters: [...voters], term, lastLog };
    await engine.messages.changeIdentity({ prepared });
  }
  await engine.persist.drain();
  await engine.snapshots.settled();
  await safetyCopy?.(planHash);
}

/** The log does not matter here, so the plan stays valid while the group accepts writes. */
async function prepareReplacement<Context>(
  engine: NodeEngine<Context>,
  plan: ResetPlan,
): Promise<void> {
  const { replacement, dropSafetyCopy } = engine.storage;
  if (replacement === undefined)
    throw new RaftError('EINVAL', 'this storage cannot replace its data');
  const { planHash, lineage, voters, term, lastLog } = plan;
  if (engine.identity().prepared?.planHash !== planHash) {
    checkPreconditions(plan, engine.identity(), engine.state);
    await replacement.check(planHash);
    await dropSafetyCopy?.(planHash);
    checkPreconditions(plan, engine.identity(), engine.state);
    const order = { planHash, lineage, voters: [...voters], term, lastLog };
    await engine.messages.changeIdentity({ prepared: { ...order, replacement: 'staged' } });
  }
  await replacement.prepare(planHash);
}

/**
 * Phase two of a planned reset: switches the disk to the new lineage and voters in one atomic
 * write. Idempotent. A reset that replaces the data stays prepared until the node is restarted.
 *
 * @throws RaftError ENOENT if the plan is not prepared on this member.
 */
export async function commitReset<Context>(
  engine: NodeEngine<Context>,
  planHash: string,
): Promise<void> {
  const disk = engine.identity();
  if (isCommitted(disk, planHash)) return;
  const { prepared, lineage: from } = disk;
  if (prepared?.planHash === planHash && prepared.replacement !== undefined) {
    return engine.messages.changeIdentity({ prepared: { ...prepared, replacement: 'due' } });
  }
  if (prepared?.planHash !== planHash || from === undefined) {
    throw new RaftError(
      'ENOENT',
      `no reset of plan ${planHash} is prepared on this member; prepare it first`,
    );
  }
  const { lineage, voters, term, lastLog } = prepared;
  const planned = { planHash, from, lastLog, phase: 'committed' as const };
  await switchLineage(engine, { lineage, reset: { voters, term, planned }, lastLog });
}

/**
 * Rolls a planned reset back, so that the disk returns to its previous lineage. Returns `undone`
 * for a prepared reset, or a committed one with no new log entries. Returns `atRestart`, and takes
 * effect at the next start, for a closed reset or a disk that this plan superseded.
 *
 * @throws RaftError ENOENT if the plan is unknown on this member; EPERM if the new lineage has
 * entries and was not closed, or was reopened.
 */
export async function undoReset<Context>(
  engine: NodeEngine<Context>,
  planHash: string,
): Promise<'undone' | 'atRestart'> {
  const disk = engine.identity();
  if (disk.prepared?.planHash === planHash) {
    await undoPrepared(engine, disk.prepared);
    return 'undone';
  }
  const { supersededBy, lineage } = disk;
  if (supersededBy !== undefined && lineage !== undefined) {
    if (supersededBy !== afterPlan(lineage, planHash)) throw otherPlanError(supersededBy, planHash);
    await engine.messages.changeIdentity({ supersededBy: undefined });
    return 'atRestart';
  }
  if (!isCommitted(disk, planHash)) {
    if (PLAN_HASH_PATTERN.test(planHash)) await engine.storage.replacement?.discard(planHash);
    throw new RaftError('ENOENT', `there is nothing to undo for plan ${planHash} on this member`);
  }
  return undoCommitted(engine, disk.reset?.planned);
}

async function undoPrepared<Context>(
  { storage, messages }: NodeEngine<Context>,
  prepared: ResetOrder,
): Promise<void> {
  // A start must never find a due replacement without its files.
  if (prepared.replacement === 'due') {
    await messages.changeIdentity({ prepared: { ...prepared, replacement: 'staged' } });
  }
  // Remove the copy even if a crash left it incomplete, because it takes disk space.
  await storage.dropSafetyCopy?.(prepared.planHash);
  await messages.changeIdentity({ prepared: undefined });
  if (prepared.replacement !== undefined) await storage.replacement?.discard(prepared.planHash);
}

async function undoCommitted<Context>(
  engine: NodeEngine<Context>,
  { phase, from, isReplaced }: Partial<NonNullable<NonNullable<Identity['reset']>['planned']>> = {},
): Promise<'undone' | 'atRestart'> {
  // Durably records that the next start must restore the previous lineage (safety-copy.ts).
  if (phase === 'closed') await setPhase(engine, 'undoing');
  if (phase === 'closed' || phase === 'undoing') return 'atRestart';
  engine.messages.checkNoIdentityChange();
  if (phase === 'reopened' || isReplaced === true || !engine.state.configurations.isOverridden()) {
    const last = engine.state.log.lastId();
    const entry = `${last.term}/${last.index}`;
    const advice =
      phase === 'reopened' ? 'the reset was reopened and is final' : 'close the reset first';
    throw new RaftError(
      'EPERM',
      `the new lineage has started and its log ends at ${entry}: ${advice}`,
    );
  }
  // Update the core first, so that it cannot win an election in the abandoned lineage. A crash
  // before the identity is saved leaves a committed reset, which can be undone again.
  const undone = engine.request({ type: 'undoReset' });
  const saved = engine.messages.changeIdentity({ lineage: from, reset: undefined });
  await Promise.all([undone, saved]);
  return 'undone';
}

function otherPlanError(supersededBy: Lineage, planHash: string): RaftError {
  const text = `this disk is superseded by lineage ${supersededBy}, which plan ${planHash} did not create`;
  return new RaftError('EPERM', `${text}: it remains superseded`);
}

function isCommitted({ reset }: Identity, planHash: string): boolean {
  return reset?.planned?.planHash === planHash;
}

function checkPreconditions(plan: ResetPlan, disk: Identity, state: RaftState): void {
  const rejection =
    invalidPlanError(plan, disk, state) ??
    (plan.replacement === undefined
      ? (unfitLogError(plan, state) ??
        stalePlanError(plan, disk, state) ??
        busyError(disk) ??
        wrongStateError(state))
      : (stalePlanError(plan, disk, state) ?? busyError(disk)));
  if (rejection !== undefined) throw rejection;
}

/** Verifies the disk again, because it may have become corrupt since the plan was created. */
async function checkDiskIntact<Context>(engine: NodeEngine<Context>): Promise<void> {
  const corruption = await engine.verifyDisk();
  if (corruption === '') return;
  throw new RaftError('EIO', `this disk is corrupt: ${corruption}; nothing was changed`);
}

const invalid = (text: string): RaftError => new RaftError('EINVAL', text);

function invalidPlanError(
  { planHash, lineage, voters }: ResetPlan,
  disk: Identity,
  { options }: RaftState,
): RaftError | undefined {
  if (!PLAN_HASH_PATTERN.test(planHash)) return invalid(`"${planHash}" is not a valid plan hash`);
  if (!voters.has(options.id)) return invalid(`${options.id} is not among the new voters`);
  if (disk.lineage !== undefined && lineage !== afterPlan(disk.lineage, planHash)) {
    return invalid(`lineage ${lineage} does not follow from ${disk.lineage} by plan ${planHash}`);
  }
  if (lineage.length > LINEAGE_LENGTH_MAX) {
    return invalid(
      'this group has been reset too often: create a new group from a backup of its data',
    );
  }
  return undefined;
}

function unfitLogError(
  { voters, lastLog }: ResetPlan,
  { options, configurations, log }: RaftState,
): RaftError | undefined {
  if (compareLogIds(lastLog, log.lastId()) < 0) {
    return invalid(`the log of ${options.id} is longer than the log that the plan keeps`);
  }
  const { outgoing, voters: present } = configurations.latest().configuration;
  if (outgoing !== undefined || peersText(present) !== peersText(voters)) return undefined;
  return invalid('these are already the voters: no reset is needed');
}

function stalePlanError(
  { expected, term, replacement }: ResetPlan,
  { incarnation, lineage }: Identity,
  { log, hardState }: RaftState,
): RaftError | undefined {
  const keepsLog = replacement === undefined;
  const last = log.lastId();
  const idText = ({ term: of, index }: LogId): string => `${of}/${index}`;
  const facts: readonly (readonly [string, string, string])[] = [
    ['incarnation', incarnation, expected.incarnation],
    ['lineage', lineage ?? 'none', expected.lineage || 'none'],
    ...(keepsLog ? [['last log id', idText(last), idText(expected.lastLog)] as const] : []),
  ];
  const changed = facts.find(([, found, planned]) => found !== planned);
  const stale = (text: string): RaftError =>
    new RaftError('ESTALE', `the plan is stale: ${text}; nothing was changed, create a new plan`);
  if (changed !== undefined) {
    const [what, found, planned] = changed;
    return stale(`the ${what} of this disk is ${found}, not ${planned}`);
  }
  if (!keepsLog || term > hardState.term) return undefined;
  return stale(`this disk is in term ${hardState.term}, not below ${term}`);
}

function busyError(disk: Identity): RaftError | undefined {
  const closedReason = closedReasonOf(disk);
  if (closedReason !== undefined && closedReason.type !== 'conflict')
    return closedError(closedReason);
  if (disk.reset?.planned?.phase === 'committed') {
    return new RaftError(
      'EBUSY',
      'an earlier plan is committed but not finished: reopen or close it first',
    );
  }
  return undefined;
}

function wrongStateError({ leader, options, configurations }: RaftState) {
  if (configurations.isOverridden()) {
    return new RaftError('EBUSY', 'an earlier reset has not elected a leader yet: undo it first');
  }
  if (leader !== undefined) {
    return new RaftError('EPERM', `${leader} leads the group: no recovery is needed`);
  }
  const { voters } = configurations.latest().configuration;
  if (voters.size > 1 || !voters.has(options.id)) return undefined;
  return new RaftError('EPERM', 'this server is a majority by itself: no recovery is needed');
}
