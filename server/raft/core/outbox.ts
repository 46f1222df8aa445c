import { assert, fail } from './assert.ts';
import type { Effect } from './effect.ts';
import type { LogEntry } from './entry.ts';
import type { RequestId } from './event.ts';
import type { Incarnation, LogIndex, PeerId } from '../../../common/model/ids.ts';
import type { Message, SnapshotMeta } from './message.ts';
import type { Rejection } from '../../../common/model/rejection.ts';
import { configurationOfState, type RaftState } from './state.ts';

/**
 * Collects the effects of one step. It merges all writes into at most one `persist` and holds back
 * the messages that depend on it (Raft paper, figure 2: "updated on stable storage before
 * responding to RPCs").
 */
export class Outbox {
  readonly #effects: Effect[] = [];
  readonly #entries: LogEntry[] = [];
  readonly #thenSend: Message[] = [];
  #hardStateChanged = false;
  #truncateFrom: LogIndex | undefined;
  #install: { readonly meta: SnapshotMeta; readonly resetLog: boolean } | undefined;
  #configurationChanged = false;

  add(effect: Effect): void {
    this.#effects.push(effect);
  }

  /** Sends a message that does not depend on a pending log write. */
  send(message: Message): void {
    // If this step changed the term or vote, the message must wait until that is durable.
    if (this.#hardStateChanged) this.#thenSend.push(message);
    else this.#effects.push({ type: 'send', message });
  }

  /** Sends a message once all writes of this step and of earlier steps are durable. */
  sendDurably(message: Message): void {
    this.#thenSend.push(message);
  }

  hardStateChanged(): void {
    this.#hardStateChanged = true;
  }

  /** Records entries that this step appended to the in-memory log. */
  append(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      this.#entries.push(entry);
      if (entry.kind === 'configuration') this.#configurationChanged = true;
    }
  }

  truncate(from: LogIndex): void {
    assert(
      this.#truncateFrom === undefined && this.#entries.length === 0,
      () => `cannot truncate at ${from}: this step has already changed the log`,
    );
    this.#truncateFrom = from;
  }

  install(meta: SnapshotMeta, resetLog: boolean): void {
    this.#install = { meta, resetLog };
    this.#configurationChanged = true;
  }

  configurationChanged(): void {
    this.#configurationChanged = true;
  }

  reject(requestId: RequestId, rejection: Rejection): void {
    this.#effects.push({ type: 'rejected', requestId, rejection });
  }

  note(
    level: 'info' | 'warn' | 'error',
    message: string,
    fields: Readonly<Record<string, string | number | boolean>>,
  ): void {
    this.#effects.push({ type: 'note', level, message, fields });
  }

  /** Returns the step's effects: the write first, then the others in order. */
  finish(state: RaftState): Effect[] {
    const hardState = this.#hardStateChanged ? { hardState: state.hardState } : {};
    const effects: Effect[] = [];
    if (this.#install !== undefined) {
      if (this.#entries.length > 0) {
        fail(`cannot append ${this.#entries.length} entries in a step that installs a snapshot`);
      }
      effects.push({ type: 'install', ...this.#install, ...hardState, thenSend: this.#thenSend });
    } else if (this.#mustPersist()) {
      const truncateFrom = this.#truncateFrom;
      const truncation = truncateFrom === undefined ? {} : { truncateFrom };
      const write = { entries: this.#entries, ...truncation };
      effects.push({ type: 'persist', write, thenSend: this.#thenSend, ...hardState });
    }
    for (const effect of this.#effects) effects.push(effect);
    if (this.#configurationChanged) {
      const configuration = state.configurations.latest();
      effects.push({ type: 'configurationChanged', configuration });
    }
    return effects;
  }

  #mustPersist(): boolean {
    return (
      this.#hardStateChanged ||
      this.#thenSend.length > 0 ||
      this.#entries.length > 0 ||
      this.#truncateFrom !== undefined
    );
  }
}

/** Returns the sender, recipient and term fields of a message from this node to `to`. */
export function envelope(
  state: RaftState,
  to: PeerId,
): Pick<Message, 'term' | 'from' | 'fromIncarnation' | 'to' | 'toIncarnation'> {
  return {
    term: state.hardState.term,
    from: state.options.id,
    fromIncarnation: state.options.incarnation,
    to,
    toIncarnation: knownIncarnation(state, to),
  };
}

/** Returns the sender, recipient and term fields of a response to `request`. */
export function replyEnvelope(
  state: RaftState,
  request: Message,
): Pick<Message, 'term' | 'from' | 'fromIncarnation' | 'to' | 'toIncarnation'> {
  return { ...envelope(state, request.from), toIncarnation: request.fromIncarnation };
}

/** Returns the incarnation to which a peer is bound, or else the one that this leader has seen. */
function knownIncarnation(state: RaftState, peer: PeerId): Incarnation | undefined {
  const bound = configurationOfState(state).incarnations.get(peer);
  if (bound !== undefined || state.role.type !== 'leader') return bound;
  return state.role.progress.get(peer)?.incarnation;
}
