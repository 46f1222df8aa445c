import type { Clock, Logger, NodeApi, PeerId, Problems, Term } from '../raft/index.ts';
import { encodeCheckpoint, encodeVerdict } from './state/command.ts';
import type { Proposal } from './proposal.ts';
import type { AtomicStateMachine } from './state-machine.ts';
import { messageOf } from '../../common/model/error.ts';

export type SelfCheckOptions = {
  readonly node: Pick<NodeApi<Proposal>, 'apply' | 'isLeader' | 'listPeers' | 'peer'>;
  readonly stateMachine: AtomicStateMachine;
  /**
   * Fetches the hash that a member recorded at a checkpoint, or undefined if it has none yet. May
   * reject if the member is unreachable.
   */
  readonly fetchHash: (peer: PeerId, index: number) => Promise<bigint | undefined>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Receives StateCorrupt for the members whose hash differs. */
  readonly problems?: Problems;
  readonly onResult?: (result: StateCheckResult) => void;
  readonly intervalMs?: number; // 60_000
  /** Delay between requests to a member that has not applied the checkpoint yet. */
  readonly retryMs?: number; // 500
  /** Maximum number of requests to one member before it is skipped. */
  readonly attemptsMax?: number; // 10
};

/**
 * Result of comparing the hashes. `undecided` means that the known hashes are equal but are not a
 * majority.
 */
export type StateCheckResult = 'agrees' | 'differs' | 'undecided';

export type SelfCheckOutcome =
  | { readonly type: 'skipped'; readonly reason: 'notLeader' | 'unchanged' | 'closed' }
  | { readonly type: 'corrupt' }
  | { readonly type: 'noMajority'; readonly index: number }
  | {
      readonly type: 'checked';
      readonly index: number;
      /** Voters whose hash differs from the majority's. */
      readonly differing: readonly PeerId[];
    };

/**
 * Detects members whose state has silently changed. Every member first recomputes its state hash
 * from its data. The leader then appends a checkpoint entry, at which each member records its hash,
 * collects the voters' hashes and appends the majority's hash as a verdict entry. A member that
 * recorded a different hash stops when it applies the verdict, even if the leader could not reach it.
 */
export class SelfCheck {
  readonly #options: SelfCheckOptions;
  #cancel: (() => void) | undefined;
  readonly #closing = new AbortController();
  /** The members that differ from this leader while no hash has a majority. */
  #disputed: readonly PeerId[] = [];

  constructor(options: SelfCheckOptions) {
    this.#options = options;
  }

  /** Runs a check at every interval until `close` is called. */
  start(): void {
    const { clock, logger, intervalMs = 60_000 } = this.#options;
    if (this.#closed) return;
    this.#cancel = clock.after(intervalMs, () => {
      this.run()
        .catch((error: unknown) => {
          // Losing leadership during a check is not an error: the next leader runs its own.
          const reason = messageOf(error);
          logger.debug('the state check did not complete', { reason });
        })
        .finally(() => {
          this.start();
        });
    });
  }

  close(): void {
    this.#closing.abort();
    this.#cancel?.();
  }

  /**
   * Verifies this member's data. Then compares the members, if this node is the leader and there
   * has been a write since the last comparison.
   *
   * @throws RaftError if the node loses leadership during the check.
   */
  async run(): Promise<SelfCheckOutcome> {
    const { node, stateMachine, onResult } = this.#options;
    if (!(await stateMachine.verify(this.#closing.signal))) {
      onResult?.('differs');
      return { type: 'corrupt' };
    }
    if (this.#closed) return { type: 'skipped', reason: 'closed' };
    const term = stateMachine.leaderTerm;
    if (term === undefined || !node.isLeader()) {
      this.#setDisputed([]);
      return { type: 'skipped', reason: 'notLeader' };
    }
    if (!stateMachine.changedSinceVerdict) return { type: 'skipped', reason: 'unchanged' };
    return this.#compareMembers(term);
  }

  get #closed(): boolean {
    return this.#closing.signal.aborted;
  }

  async #compareMembers(term: Term): Promise<SelfCheckOutcome> {
    const { node, logger, onResult } = this.#options;
    const { index } = await node.apply({ data: encodeCheckpoint(), expectedTerm: term });
    const voters = node.listPeers();
    const hashes = await this.#collect(voters, index);
    // Closing cancels the requests, so missing hashes say nothing about the members.
    if (this.#closed) return { type: 'skipped', reason: 'closed' };
    const hash = majorityHash(hashes, voters.length);
    // Report first: applying the verdict stops this member if its own hash differs.
    onResult?.(resultOf(hashes, hash));
    if (hash === undefined) {
      this.#setDisputed(differingFrom(hashes.get(node.peer), hashes));
      const responses = hashes.size;
      logger.error('no majority agrees on the state', {
        index,
        responses,
        voters: voters.length,
      });
      return { type: 'noMajority', index };
    }
    this.#setDisputed([]);
    const differing = differingFrom(hash, hashes);
    this.#reportOutvoted(differing, index);
    if (differing.length > 0) {
      const peers = differing.join(',');
      logger.error('the state of members differs from the majority', { index, peers });
    }
    await node.apply({ data: encodeVerdict(index, hash), expectedTerm: term });
    return { type: 'checked', index, differing };
  }

  #setDisputed(peers: readonly PeerId[]): void {
    const { problems } = this.#options;
    for (const peer of this.#disputed) problems?.resolve('StateCorrupt', peer);
    this.#disputed = peers;
    for (const peer of peers) {
      const cause = `the states of ${peer} and the leader differ, and neither has a majority`;
      const remedy = 'keep both disks, and start the voters that are down';
      problems?.raise('StateCorrupt', `${cause}; ${remedy}`, peer);
    }
  }

  /** The problem is resolved at once, because the verdict stops these members. */
  #reportOutvoted(peers: readonly PeerId[], index: number): void {
    const { node, problems } = this.#options;
    for (const peer of peers.filter((one) => one !== node.peer)) {
      const cause = `the state of ${peer} differed from the majority's at index ${index}`;
      problems?.raise('StateCorrupt', `${cause}; it stops, and a restart rebuilds it`, peer);
      problems?.resolve('StateCorrupt', peer);
    }
  }

  async #collect(voters: readonly PeerId[], index: number): Promise<ReadonlyMap<PeerId, bigint>> {
    const hashes = new Map<PeerId, bigint>();
    await Promise.all(
      voters.map(async (peer) => {
        const hash = await this.#hashOf(peer, index);
        if (hash !== undefined) hashes.set(peer, hash);
      }),
    );
    return hashes;
  }

  async #hashOf(peer: PeerId, index: number): Promise<bigint | undefined> {
    const { node, stateMachine, fetchHash, clock, logger } = this.#options;
    if (peer === node.peer) return stateMachine.checkpoints.hashAt(index);
    const { retryMs = 500, attemptsMax = 10 } = this.#options;
    for (let attempt = 1; attempt <= attemptsMax && !this.#closed; attempt++) {
      try {
        const hash = await fetchHash(peer, index);
        if (hash !== undefined) return hash;
      } catch (error) {
        const reason = messageOf(error);
        logger.debug('cannot fetch the state hash of a member', { peer, reason });
      }
      if (attempt < attemptsMax) await new Promise<void>((done) => clock.after(retryMs, done));
    }
    return undefined;
  }
}

function differingFrom(hash: bigint | undefined, hashes: ReadonlyMap<PeerId, bigint>): PeerId[] {
  if (hash === undefined) return [];
  return [...hashes.keys()].filter((peer) => hashes.get(peer) !== hash).sort();
}

function resultOf(
  hashes: ReadonlyMap<PeerId, bigint>,
  majority: bigint | undefined,
): StateCheckResult {
  if (new Set(hashes.values()).size > 1) return 'differs';
  return majority === undefined ? 'undecided' : 'agrees';
}

/** Returns the hash that more than half of all voters recorded, if there is one. */
function majorityHash(hashes: ReadonlyMap<PeerId, bigint>, voters: number): bigint | undefined {
  const counts = new Map<bigint, number>();
  for (const hash of hashes.values()) {
    const count = (counts.get(hash) ?? 0) + 1;
    if (count > voters / 2) return hash;
    counts.set(hash, count);
  }
  return undefined;
}
