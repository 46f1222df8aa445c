import { compareLogIds, type Lineage, type LogId } from '../../../proto/model/ids.ts';
import { peersText } from '../../../proto/model/peer-id.ts';
import type { RaftState } from '../core/state.ts';
import {
  afterPlan,
  LINEAGE_LENGTH_MAX,
  PLAN_HASH_PATTERN,
} from '../../../proto/model/lineage-path.ts';
import { RaftError } from '../../../proto/model/error.ts';
import type { Identity, IdentityStorage } from '../storage/meta/identity-storage.ts';
import { closedError, closureOf } from './closed-disk.ts';
import type { ResetPlan } from './node-api.ts';
import type { NodeEngine } from './node-engine.ts';
import type { NodeStorage } from './node-options.ts';
import { undoAtRestart } from './planned-reset-end.ts';
import { verifyDisk } from './verify-disk.ts';

/**
 * First half of a planned reset, on each survivor: checks that the disk is as the plan found it,
 * keeps it so and makes a copy of it. From then on the node talks to nobody, also after a restart,
 * until the plan is committed or undone. Repeating it is harmless, and completes the copy.
 *
 * @throws RaftError EINVAL for a plan that cannot be; ESTALE when the disk is not as expected; EPERM
 *   when the group can still decide by itself; EBUSY beside another reset; EIO when the disk cannot
 *   be read through. Nothing is changed then.
 *   ENOSPC or EIO when the copy cannot be made: the disk stays prepared, repeat or undo.
 */
export async function prepareReset<Context>(
  engine: NodeEngine<Context>,
  storage: NodeStorage,
  plan: ResetPlan,
): Promise<void> {
  const { identity, safetyCopy, dropSafetyCopy } = storage;
  const disk = identity.current();
  const { planHash, lineage, voters, term, lastLog } = plan;
  if (isCommitted(disk, planHash)) return;
  if (disk.prepared?.planHash !== planHash) {
    requireFit(plan, disk, engine.state);
    await requireSound(storage, engine.state);
    // What a leader of the old history has offered would take the place of the log.
    engine.snapshots.abandonDownload();
    await dropSafetyCopy?.(planHash);
    // It may have moved on meanwhile.
    requireFit(plan, identity.current(), engine.state);
    const prepared = { planHash, lineage, voters: [...voters], term, lastLog };
    await engine.messages.changeIdentity({ prepared }, () => undefined);
  }
  await engine.persist.drain();
  await engine.snapshots.settled();
  await safetyCopy?.(planHash);
}

/**
 * Second half: the disk goes over to the new history and its voters, in one write. Repeating it is
 * harmless.
 *
 * @throws RaftError ENOENT when the plan is not prepared here.
 */
export async function commitReset<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
  planHash: string,
): Promise<void> {
  const disk = identity.current();
  if (isCommitted(disk, planHash)) return;
  const { prepared, lineage: from } = disk;
  if (prepared?.planHash !== planHash || from === undefined) {
    throw new RaftError(
      'ENOENT',
      `no reset of plan ${planHash} is prepared here; prepare it first`,
    );
  }
  const { lineage, voters, term, lastLog } = prepared;
  const planned = { planHash, from, lastLog, phase: 'committed' as const };
  const reset = { voters, term, planned };
  let answered: Promise<unknown> = Promise.resolve();
  await engine.messages.changeIdentity(
    { lineage, joined: true, reset, prepared: undefined },
    () => {
      const { ticket, promise } = engine.requests.open<unknown>();
      answered = promise;
      const now = engine.now();
      const goal = { voters: new Set(voters), term, lastLog };
      engine.driver.submit({ type: 'resetPeers', now, requestId: ticket, ...goal });
    },
  );
  await answered;
}

/**
 * Gives a planned reset up. A prepared one, and a committed one of which the log holds nothing yet, at
 * once (`undone`); a closed one, and a disk that only this plan has superseded, at the next start of
 * the server (`atRestart`): the disk then belongs to its old history again, as the plan found it.
 *
 * @throws RaftError ENOENT when there is nothing of this plan; EPERM when the new history has begun
 *   and was not closed, or was reopened.
 */
export async function undoReset<Context>(
  engine: NodeEngine<Context>,
  { identity, dropSafetyCopy }: NodeStorage,
  planHash: string,
): Promise<'undone' | 'atRestart'> {
  const disk = identity.current();
  if (disk.prepared?.planHash === planHash) {
    // A crash may have left a part of it, which fills the disk.
    await dropSafetyCopy?.(planHash);
    await engine.messages.changeIdentity({ prepared: undefined }, () => undefined);
    return 'undone';
  }
  const { supersededBy, lineage } = disk;
  if (supersededBy !== undefined && lineage !== undefined) {
    if (supersededBy !== afterPlan(lineage, planHash)) throw otherPlan(supersededBy, planHash);
    await engine.messages.changeIdentity({ supersededBy: undefined }, () => undefined);
    return 'atRestart';
  }
  if (!isCommitted(disk, planHash)) {
    throw new RaftError('ENOENT', `nothing of plan ${planHash} is to be undone here`);
  }
  return undoCommitted(engine, identity, disk.reset?.planned);
}

async function undoCommitted<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
  { phase, from }: Partial<NonNullable<NonNullable<Identity['reset']>['planned']>> = {},
): Promise<'undone' | 'atRestart'> {
  if (phase === 'closed') await undoAtRestart(engine, identity);
  if (phase === 'closed' || phase === 'undoing') return 'atRestart';
  if (engine.messages.isChangingIdentity()) {
    throw new RaftError('EBUSY', 'this disk is just being changed; try again');
  }
  if (phase === 'reopened' || !engine.state.configurations.isOverridden()) {
    const last = engine.state.log.lastId();
    const entry = `${String(last.term)}/${String(last.index)}`;
    const advice = phase === 'reopened' ? 'it was reopened, and stays' : 'close it first';
    throw new RaftError('EPERM', `the new history has begun, its log ends at ${entry}: ${advice}`);
  }
  // The core first: it must not win an election of the history that is being given up. A crash in
  // between leaves a committed reset, which can be undone again.
  const { ticket, promise } = engine.requests.open<unknown>();
  engine.driver.submit({ type: 'undoReset', now: engine.now(), requestId: ticket });
  const saved = engine.messages.changeIdentity(
    { lineage: from, reset: undefined },
    () => undefined,
  );
  await Promise.all([promise, saved]);
  return 'undone';
}

function otherPlan(supersededBy: Lineage, planHash: string): RaftError {
  const text = `this disk is superseded by ${supersededBy}, which plan ${planHash} did not begin`;
  return new RaftError('EPERM', `${text}: it stays so`);
}

function isCommitted({ reset }: Identity, planHash: string): boolean {
  return reset?.planned?.planHash === planHash;
}

function requireFit(plan: ResetPlan, disk: Identity, state: RaftState): void {
  const refusal =
    unsoundness(plan, disk, state) ?? staleness(plan, disk, state) ?? untimeliness(disk, state);
  if (refusal !== undefined) throw refusal;
}

/** What was found well when the plan was made can have rotted since. */
async function requireSound(storage: NodeStorage, { log, durableIndex }: RaftState): Promise<void> {
  const damage = await verifyDisk(storage, { first: log.firstIndex(), last: durableIndex });
  if (damage === '') return;
  throw new RaftError('EIO', `this disk is damaged: ${damage}; nothing was changed`);
}

function unsoundness(
  { planHash, lineage, voters, lastLog }: ResetPlan,
  disk: Identity,
  { options, configurations, log }: RaftState,
): RaftError | undefined {
  const invalid = (text: string): RaftError => new RaftError('EINVAL', text);
  if (!PLAN_HASH_PATTERN.test(planHash)) return invalid(`"${planHash}" is not the hash of a plan`);
  if (!voters.has(options.id)) return invalid(`${options.id} is not among the new voters`);
  if (compareLogIds(lastLog, log.lastId()) < 0) {
    return invalid(`${options.id} holds more than the log that the plan is to keep`);
  }
  if (disk.lineage !== undefined && lineage !== afterPlan(disk.lineage, planHash)) {
    return invalid(`${lineage} does not go on from ${disk.lineage} by plan ${planHash}`);
  }
  if (lineage.length > LINEAGE_LENGTH_MAX) {
    return invalid('this group has been reset too often: begin a new one with a copy of its data');
  }
  const { outgoing, voters: present } = configurations.latest().configuration;
  if (outgoing !== undefined || peersText(present) !== peersText(voters)) return undefined;
  return invalid('these are the voters already: no reset is needed');
}

function staleness(
  { expected, term }: ResetPlan,
  { incarnation, lineage }: Identity,
  { log, hardState }: RaftState,
): RaftError | undefined {
  const last = log.lastId();
  const idText = ({ term: of, index }: LogId): string => `${String(of)}/${String(index)}`;
  const facts: readonly (readonly [string, string, string])[] = [
    ['incarnation', incarnation, expected.incarnation],
    ['lineage', lineage ?? 'none', expected.lineage],
    ['last log id', idText(last), idText(expected.lastLog)],
  ];
  const changed = facts.find(([, found, planned]) => found !== planned);
  const stale = (text: string): RaftError =>
    new RaftError('ESTALE', `the plan is stale: ${text}; make a new one, nothing was changed`);
  if (changed !== undefined) {
    const [what, found, planned] = changed;
    return stale(`the ${what} of this disk is ${found}, not ${planned}`);
  }
  if (term > hardState.term) return undefined;
  return stale(`this disk is in term ${String(hardState.term)}, not below ${String(term)}`);
}

function untimeliness(disk: Identity, { leader, options, configurations }: RaftState) {
  const closure = closureOf(disk);
  if (closure !== undefined) return closedError(closure);
  if (disk.reset?.planned?.phase === 'committed') {
    return new RaftError(
      'EBUSY',
      'an earlier plan is committed and waits: reopen or close it first',
    );
  }
  if (configurations.isOverridden()) {
    return new RaftError('EBUSY', 'an earlier reset has led to no leader yet: undo it first');
  }
  if (leader !== undefined) {
    return new RaftError('EPERM', `${leader} leads the group: nothing is to be recovered`);
  }
  const { voters } = configurations.latest().configuration;
  if (voters.size > 1 || !voters.has(options.id)) return undefined;
  return new RaftError('EPERM', 'this server alone is a majority: nothing is to be recovered');
}
