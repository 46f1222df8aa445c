import type { Clock, Logger, NodeApi, PeerId } from '../raft/index.ts';
import { encodeCheckpoint, encodeVerdict } from './state/command.ts';
import type { Proposal } from './proposal.ts';
import type { AtomicStateMachine } from './state-machine.ts';
import { messageOf } from '../../proto/model/error.ts';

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
  | { readonly type: 'noMajority'; readonly index: number }
  | {
      readonly type: 'checked';
      readonly index: number;
      /** Voters whose hash differs from the majority's. */
      readonly differing: readonly PeerId[];
    };

/**
 * Detects members whose state has silently diverged. The leader appends a checkpoint entry, at
 * which each member records its state hash. The leader then collects the voters' hashes and appends
 * the majority's hash as a verdict entry. A member that recorded a different hash stops when it
 * applies the verdict, even if the leader could not reach it.
 */
export class SelfCheck {
  readonly #options: SelfCheckOptions;
  #cancel: (() => void) | undefined;
  #closed = false;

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
    this.#closed = true;
    this.#cancel?.();
  }

  /**
   * Runs one check, if this node is the leader and there has been a write since the last check.
   *
   * @throws RaftError if the node loses leadership during the check.
   */
  async run(): Promise<SelfCheckOutcome> {
    const { node, stateMachine, logger, onResult } = this.#options;
    const term = stateMachine.leaderTerm;
    if (term === undefined || !node.isLeader()) return { type: 'skipped', reason: 'notLeader' };
    if (!stateMachine.changedSinceVerdict) return { type: 'skipped', reason: 'unchanged' };
    const { index } = await node.apply({ data: encodeCheckpoint(), expectedTerm: term });
    const voters = node.listPeers();
    const hashes = await this.#collect(voters, index);
    // Closing cancels the requests, so missing hashes say nothing about the members.
    if (this.#closed) return { type: 'skipped', reason: 'closed' };
    const hash = majorityHash(hashes, voters.length);
    // Report first: applying the verdict stops this member if its own hash differs.
    onResult?.(resultOf(hashes, hash));
    if (hash === undefined) {
      const responses = hashes.size;
      logger.error('no majority agrees on the state', {
        index,
        responses,
        voters: voters.length,
      });
      return { type: 'noMajority', index };
    }
    const differing = voters.filter((peer) => (hashes.get(peer) ?? hash) !== hash);
    if (differing.length > 0) {
      const peers = differing.join(',');
      logger.error('the state of members differs from the majority', { index, peers });
    }
    await node.apply({ data: encodeVerdict(index, hash), expectedTerm: term });
    return { type: 'checked', index, differing };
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
