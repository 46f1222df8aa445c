import { Violation } from '../checkers/violation.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { FaultTargets } from './fault-targets.ts';

/**
 * Repeats an administrator's mistake: sends `reset_peer` to the servers with empty disks, with
 * `target` and themselves as the new voters. They must not form a group without the data.
 */
export function injectEmptyReset(target: SimulatedServer, targets: FaultTargets): boolean {
  const { servers, verifier, resetPeer } = targets;
  const empty = servers
    .filter((server) => server.isJoining && server.gate()?.isPaused() === false)
    .flatMap((server) => server.node()?.node ?? [])
    .filter((node) => node.status().lastIndex === 0);
  const voters = new Set([target.peer, ...empty.map(({ peer }) => peer)]);
  for (const node of empty) {
    resetPeer(node, voters, { allowEmpty: false }).then(
      () => {
        verifier.fail(new Violation('empty reset', `${node.peer} accepts it with an empty disk`));
      },
      () => undefined,
    );
  }
  return empty.length > 0;
}
