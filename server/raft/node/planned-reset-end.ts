import { RaftError } from '../../../proto/model/error.ts';
import type { Identity, IdentityStorage, ResetPhase } from '../storage/meta/identity-storage.ts';
import type { NodeEngine } from './node-engine.ts';

/**
 * Takes writes again on this member: the plan can no longer be taken back. Repeating it is harmless.
 *
 * @throws RaftError ENOENT when the plan is not committed here; EPERM when it is being given up.
 */
export async function reopenReset<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
  planHash: string,
): Promise<void> {
  const phase = phaseOf(identity.current(), planHash);
  if (phase === 'reopened') return;
  if (phase !== 'committed') {
    throw new RaftError('EPERM', `plan ${planHash} is being given up here: it cannot be reopened`);
  }
  await setPhase(engine, identity, 'reopened');
}

/**
 * Closes a member whose plan is committed: it steps down at once and talks to nobody, also after a
 * restart, so that undoReset can follow on all of them. Repeating it is harmless.
 *
 * @throws RaftError ENOENT when the plan is not committed here; EPERM when it was reopened.
 */
export async function closeReset<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
  planHash: string,
): Promise<void> {
  const phase = phaseOf(identity.current(), planHash);
  if (phase === 'closed' || phase === 'undoing') return;
  if (phase === 'reopened') {
    throw new RaftError('EPERM', `plan ${planHash} was reopened: it cannot be taken back any more`);
  }
  await setPhase(engine, identity, 'closed', () => {
    engine.close();
  });
}

/** Notes, durably, that the next start is to bring the former history back (safety-copy.ts). */
export async function undoAtRestart<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
): Promise<void> {
  await setPhase(engine, identity, 'undoing');
}

function phaseOf({ reset }: Identity, planHash: string): ResetPhase {
  const planned = reset?.planned;
  if (planned?.planHash === planHash) return planned.phase;
  throw new RaftError('ENOENT', `no reset of plan ${planHash} is committed here`);
}

async function setPhase<Context>(
  engine: NodeEngine<Context>,
  identity: IdentityStorage,
  phase: ResetPhase,
  then: () => void = () => undefined,
): Promise<void> {
  const { reset } = identity.current();
  if (reset?.planned === undefined) return;
  const planned = { ...reset.planned, phase };
  await engine.messages.changeIdentity({ reset: { ...reset, planned } }, then);
}
