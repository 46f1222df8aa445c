import { Metadata, status } from '@grpc/grpc-js';
import { continues, type NodeApi, type Origin } from '../../raft/index.ts';
import { notProposed, type Failure } from './failure.ts';

/**
 * Where an answer comes from, in the initial metadata of every answer; and, but for the disk, what a
 * caller has seen, in the metadata of its calls. All percent-encoded.
 */
const KEYS = {
  lineage: 'atomic-lineage',
  clusterId: 'atomic-cluster-id',
  incarnation: 'atomic-incarnation',
  superseded: 'atomic-superseded',
} as const;

/** What a call says of itself, in text. */
export type CallMetadata = Pick<Metadata, 'get'>;

type NodeOrigin = ReturnType<NodeApi<unknown>['origin']>;

/** The stream began in another history than the one that its answers would come from now. */
export const OTHER_HISTORY: Failure = notProposed({
  status: status.UNAVAILABLE,
  reason: 'ESTALE',
  message: 'the group has gone on to another lineage since this stream began: open another one',
});

/** Exactly-once sessions are numbered by the log: after a reset the number may be somebody else's. */
const OTHER_SESSIONS: Failure = notProposed({
  status: status.UNAVAILABLE,
  reason: 'ESTALE',
  message:
    'the group has gone on to another lineage than the caller has seen, and old sessions are void: register another one',
});

/** What callers of one group are told of the history that answers them, and must not have outlived. */
export class OriginMetadata {
  readonly #origin: () => NodeOrigin;
  #of: NodeOrigin = { clusterId: '', lineage: '', incarnation: '' };
  #metadata = new Metadata();

  constructor(origin: () => NodeOrigin) {
    this.#origin = origin;
  }

  /** For every answer. Made once: as long as it is the same object, the history is the same. */
  current(): Metadata {
    const origin = this.#origin();
    const { clusterId, lineage, incarnation, superseded } = this.#of;
    const same =
      origin.lineage === lineage &&
      origin.clusterId === clusterId &&
      origin.incarnation === incarnation &&
      origin.superseded === superseded;
    if (same) return this.#metadata;
    this.#of = origin;
    this.#metadata = new Metadata();
    for (const name of ['lineage', 'clusterId', 'incarnation', 'superseded'] as const) {
      const value = origin[name] ?? '';
      if (value !== '') this.#metadata.set(KEYS[name], encoded(value));
    }
    return this.#metadata;
  }

  /**
   * Why nothing may be done for a caller: it has seen a history that has gone on from this one, or
   * another one altogether. So an old majority does not even write for those who know better. Or it
   * has not seen the latest one, and may number its writes.
   */
  refusal(caller: CallMetadata, mayNumber: boolean): Failure | undefined {
    const seen = originOf(caller);
    if (seen.lineage === '' && seen.clusterId === '') return undefined;
    const own = originOf(this.current());
    if (continues(own, seen)) {
      return mayNumber && seen.lineage !== '' && seen.lineage !== own.lineage
        ? OTHER_SESSIONS
        : undefined;
    }
    const text = `this server is of ${originText(this.#of)}`;
    const message = `${text}, and the caller has seen ${originText(seen)}`;
    return notProposed({ status: status.FAILED_PRECONDITION, reason: 'ESTALE', message });
  }
}

/** Text that no UTF-8 can hold becomes text that it can. */
function encoded(text: string): string {
  return encodeURIComponent(Buffer.from(text).toString());
}

function originOf(metadata: CallMetadata): Origin {
  const [lineage = ''] = metadata.get(KEYS.lineage);
  const [clusterId = ''] = metadata.get(KEYS.clusterId);
  return { lineage: String(lineage), clusterId: String(clusterId) };
}

function originText({ lineage, clusterId }: Origin): string {
  return `lineage ${lineage || 'none'}${clusterId === '' ? '' : ` of cluster ${clusterId}`}`;
}
