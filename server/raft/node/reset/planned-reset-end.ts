import { RaftError } from '../../../../common/model/error.ts';
import type { Identity, ResetPhase } from '../../storage/meta/identity-storage.ts';
import type { NodeEngine } from '../node-engine.ts';

/**
 * Makes a committed reset final, so that this member accepts writes again. Idempotent.
 *
 * @throws RaftError ENOENT if the plan is not committed on this member; EPERM if it is being rolled
 * back.
 */
export async function reopenReset<Context>(
  engine: NodeEngine<Context>,
  planHash: string,
): Promise<void> {
  const phase = phaseOf(engine.identity(), planHash);
  if (phase === 'reopened') return;
  if (phase !== 'committed') {
    throw new RaftError(
      'EPERM',
      `cannot reopen plan ${planHash}: it is being rolled back on this member`,
    );
  }
  await setPhase(engine, 'reopened');
}

/**
 * Isolates a member whose reset is committed. It steps down and exchanges no messages, also after a
 * restart, so that `undoReset` can then run on all members. Idempotent.
 *
 * @throws RaftError ENOENT if the plan is not committed on this member; EPERM if it was reopened.
 */
export async function closeReset<Context>(
  engine: NodeEngine<Context>,
  planHash: string,
): Promise<void> {
  const phase = phaseOf(engine.identity(), planHash);
  if (phase === 'closed' || phase === 'undoing') return;
  if (phase === 'reopened') {
    throw new RaftError('EPERM', `plan ${planHash} was reopened and can no longer be rolled back`);
  }
  await setPhase(engine, 'closed', () => {
    engine.close();
  });
}

function phaseOf({ reset }: Identity, planHash: string): ResetPhase {
  const planned = reset?.planned;
  if (planned?.planHash === planHash) return planned.phase;
  throw new RaftError('ENOENT', `no reset of plan ${planHash} is committed on this member`);
}

export async function setPhase<Context>(
  engine: NodeEngine<Context>,
  phase: ResetPhase,
  then?: () => void,
): Promise<void> {
  const { reset } = engine.identity();
  if (reset?.planned === undefined) return;
  const planned = { ...reset.planned, phase };
  await engine.messages.changeIdentity({ reset: { ...reset, planned } }, then);
}
