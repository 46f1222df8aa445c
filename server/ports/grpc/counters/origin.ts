import { Metadata } from '@grpc/grpc-js';
import { continues, type NodeApi, type Origin } from '../../../raft/index.ts';
import { invalid, notProposed, type Failure } from '../../../../common/counters/failure.ts';
import {
  ORIGIN_METADATA,
  reportedOrigin,
  type CallMetadata,
} from '../../../../common/grpc/call-metadata.ts';
import type { CommitPosition } from '../../../../common/model/commit-position.ts';
import { percentEncoded } from '../../../../common/model/lineage-path.ts';

type NodeOrigin = ReturnType<NodeApi<unknown>['origin']>;

const INVALID_POSITION: Failure = invalid(
  'position: the text is not a commit position; send one from a response, unchanged',
);

/** Returns a failure if a caller has sent a position, and `parsePosition` has rejected it. */
export function checkPosition(sent: string, seen: CommitPosition | undefined): Failure | undefined {
  return sent !== '' && seen === undefined ? INVALID_POSITION : undefined;
}

/** The group's lineage has changed since the stream was opened. */
export const LINEAGE_CHANGED: Failure = notProposed({
  code: 'unavailable',
  reason: 'ESTALE',
  message: 'the group has moved to another lineage since this stream was opened: open a new stream',
});

/** After a reset, a session may lack its latest results, so it could apply a resent write again. */
const SESSIONS_INVALIDATED: Failure = notProposed({
  code: 'unavailable',
  reason: 'ESTALE',
  message:
    'the group has moved to a newer lineage than the client has seen, so old sessions are ' +
    'invalid: register a new session',
});

/** Builds the origin metadata of a group's responses and checks the origin that clients send. */
export class OriginMetadata {
  readonly #origin: () => NodeOrigin;
  #cachedOrigin: NodeOrigin = { clusterId: '', lineage: '', incarnation: '' };
  #metadata = new Metadata();

  constructor(origin: () => NodeOrigin) {
    this.#origin = origin;
  }

  /**
   * Returns the metadata for a response. The object is cached: it stays the same while the origin
   * does.
   */
  current(): Metadata {
    const origin = this.#origin();
    const { clusterId, lineage, incarnation, superseded } = this.#cachedOrigin;
    const same =
      origin.lineage === lineage &&
      origin.clusterId === clusterId &&
      origin.incarnation === incarnation &&
      origin.superseded === superseded;
    if (same) return this.#metadata;
    this.#cachedOrigin = origin;
    this.#metadata = new Metadata();
    for (const name of ['lineage', 'clusterId', 'incarnation', 'superseded'] as const) {
      const value = origin[name] ?? '';
      if (value !== '') this.#metadata.set(ORIGIN_METADATA[name], percentEncoded(value));
    }
    return this.#metadata;
  }

  /**
   * Returns a failure if the client has seen a later or an unrelated lineage, which keeps a
   * superseded majority from serving clients that know of the reset. With `mayUseSession`, also
   * returns a failure if the client has not yet seen the current lineage.
   */
  checkCaller(caller: CallMetadata, mayUseSession: boolean): Failure | undefined {
    const seen = reportedOrigin(caller);
    if (seen.lineage === '' && seen.clusterId === '') return undefined;
    const own = reportedOrigin(this.current());
    if (continues(own, seen)) {
      return mayUseSession && seen.lineage !== '' && seen.lineage !== own.lineage
        ? SESSIONS_INVALIDATED
        : undefined;
    }
    const text = `this server belongs to ${originText(this.#cachedOrigin)}`;
    const message = `${text}, and the caller has seen ${originText(seen)}`;
    return notProposed({ code: 'precondition', reason: 'ESTALE', message });
  }

  /**
   * Returns a failure unless a forwarding member is in the same lineage. It has checked its callers
   * against its own lineage, and reports the results under it.
   */
  checkMember(member: CallMetadata): Failure | undefined {
    const seen = reportedOrigin(member);
    const own = reportedOrigin(this.current());
    if (own.lineage === seen.lineage && continues(own, seen)) return undefined;
    const message = `the leader belongs to ${originText(own)}, and this member to ${originText(seen)}`;
    return notProposed({ code: 'unavailable', reason: 'ESTALE', message });
  }
}

function originText({ lineage, clusterId }: Origin): string {
  return `lineage ${lineage || 'none'}${clusterId === '' ? '' : ` of cluster ${clusterId}`}`;
}
