import type { LinkService } from '../../../common/counters/service.ts';
import type { Effect } from '../../../server/raft/core/effect.ts';
import type { Verifier } from '../checkers/verifier.ts';
import { check } from '../checkers/violation.ts';
import { replaced } from '../mutants/bug.ts';

/**
 * Checks that a quorum confirms a leader between a batch of procedures and its response. Stale outputs
 * alone would rarely show a missing confirmation: a deposed leader's first write blocks its rounds.
 */
export class Confirmations {
  #count = 0;
  #commitIndex = 0;

  /** Records a step of the server's core. */
  stepped(commitIndex: number, effects: readonly Effect[]): void {
    const isRead = effects.some((effect) => effect.type === 'readReady' && !effect.byLease);
    if (isRead || commitIndex > this.#commitIndex) this.#count++;
    this.#commitIndex = commitIndex;
  }

  audited(local: LinkService, verifier: Verifier): LinkService {
    return replaced(local, {
      evaluate: (call) => {
        const before = this.#count;
        const succeeded: typeof call.succeeded = (outputs, position) => {
          verifier.tryVerify(() => {
            check(
              this.#count > before,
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
