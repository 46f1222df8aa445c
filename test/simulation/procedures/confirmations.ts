import type { LinkService } from '../../../common/counters/service.ts';
import type { Effect } from '../../../server/raft/core/effect.ts';
import type { Event } from '../../../server/raft/core/event.ts';
import type { Verifier } from '../checkers/verifier.ts';
import { check } from '../checkers/violation.ts';
import { replaced } from '../mutants/bug.ts';

/**
 * Checks that a quorum confirms a leader between a batch of procedures and its response. Stale outputs
 * alone would rarely show a missing confirmation: a deposed leader's first write blocks its rounds.
 */
export class Confirmations {
  /** The number of the core's steps so far. */
  #steps = 0;
  /** The latest step that has committed an entry, or that has begun a read which is now confirmed. */
  #confirmedStep = 0;
  #commitIndex = 0;
  /** The step at which each read began. */
  readonly #reads = new Map<number, number>();

  /** Records a step of the server's core. */
  stepped(commitIndex: number, event: Event, effects: readonly Effect[]): void {
    this.#steps++;
    if (event.type === 'read') this.#reads.set(event.requestId, this.#steps);
    for (const effect of effects) {
      if (effect.type !== 'readReady' || effect.byLease) continue;
      this.#confirmedStep = Math.max(this.#confirmedStep, this.#reads.get(effect.requestId) ?? 0);
    }
    if (commitIndex > this.#commitIndex) this.#confirmedStep = this.#steps;
    this.#commitIndex = commitIndex;
  }

  audited(local: LinkService, verifier: Verifier): LinkService {
    return replaced(local, {
      evaluate: (call) => {
        const before = this.#steps;
        const succeeded: typeof call.succeeded = (outputs, position) => {
          verifier.tryVerify(() => {
            check(
              this.#confirmedStep > before,
              'confirmation',
              () => 'a leader responds to procedures without a commit or a heartbeat round',
            );
          });
          call.succeeded(outputs, position);
        };
        local.evaluate({ ...call, succeeded });
      },
    });
  }
}
