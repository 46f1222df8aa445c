import { Lineage, LogIndex, Term, type LogId, type PeerId } from '../../../../proto/model/ids.ts';
import { parsePeerId } from '../../../../proto/model/peer-id.ts';
import type { Identity, ResetOrder, ResetPhase } from './identity-storage.ts';

const PHASES: readonly ResetPhase[] = ['committed', 'closed', 'undoing', 'reopened'];

/** The last reset in an identity file; `damaged` when it is none. */
export function parseReset(field: unknown): Identity['reset'] | 'damaged' {
  return attempt(field, (fields) => {
    const goal = goalOf(fields);
    if (fields['planned'] === undefined) return goal;
    const planned = objectOf(fields['planned']);
    const from = Lineage(textOf(planned['from']));
    const phase = phaseOf(planned['phase']);
    const lastLog = logIdOf(planned['lastLog']);
    return { ...goal, planned: { planHash: textOf(planned['planHash']), from, lastLog, phase } };
  });
}

/** The prepared reset in an identity file; `damaged` when it is none. */
export function parseOrder(field: unknown): ResetOrder | undefined | 'damaged' {
  return attempt(field, (fields) => ({
    ...goalOf(fields),
    planHash: textOf(fields['planHash']),
    lineage: Lineage(textOf(fields['lineage'])),
    lastLog: logIdOf(fields['lastLog']),
  }));
}

function attempt<T>(
  field: unknown,
  parse: (fields: Record<string, unknown>) => T,
): T | undefined | 'damaged' {
  if (field === undefined) return undefined;
  try {
    return parse(objectOf(field));
  } catch {
    // The caller names file and field.
    return 'damaged';
  }
}

function goalOf({ voters, term }: Record<string, unknown>): {
  readonly voters: readonly PeerId[];
  readonly term: Term;
} {
  if (!Array.isArray(voters) || typeof term !== 'number') throw new TypeError();
  return { voters: voters.map(peerOf), term: Term(term) };
}

/** Files that were written before there were phases have none. */
function phaseOf(value: unknown): ResetPhase {
  const phase = PHASES.find((one) => one === (value ?? 'committed'));
  if (phase === undefined) throw new TypeError();
  return phase;
}

function logIdOf(value: unknown): LogId {
  const { term, index } = objectOf(value);
  if (typeof term === 'number' && typeof index === 'number') {
    return { term: Term(term), index: LogIndex(index) };
  }
  throw new TypeError();
}

function peerOf(text: unknown): PeerId {
  const parsed = parsePeerId(textOf(text));
  if (parsed.ok) return parsed.peer;
  throw new TypeError();
}

function textOf(value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw new TypeError();
}

function objectOf(value: unknown): Record<string, unknown> {
  return { ...(Object(value) as Record<string, unknown>) };
}
