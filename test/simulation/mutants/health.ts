import { step } from '../../../server/raft/core/step.ts';
import { isResponsive } from '../../../server/raft/node/fault-tolerance.ts';
import type { NodeStatus } from '../../../server/raft/node/node-status.ts';
import type { FaultKind, Settings } from '../settings.ts';
import { replaced } from './bug.ts';
import type { Mutant } from './mutant.ts';
import { rewriteIncoming } from './steps.ts';

/** A small group under light load, in which these faults rarely overlap. */
function calm(...kinds: readonly FaultKind[]): Partial<Settings> {
  return {
    servers: 3,
    clients: 2,
    thinkMs: 300,
    faultKinds: new Set(kinds),
    faultIntervalMs: 5_000,
  };
}

const STALE_MAJORITY: Partial<Settings> = { ...calm(), staleMajority: true };

/** Bugs that hide a fault, so that the group appears healthier than it is, or the reverse. */
export const HEALTH: readonly Mutant[] = [
  {
    name: 'counts a responsive member whose sync is stalled in the fault tolerance',
    bug: { faultTolerance: countResponsive },
    settings: calm('stalledSync'),
  },
  {
    name: 'counts a responsive member whose volume is full in the fault tolerance',
    bug: { faultTolerance: countResponsive },
    settings: { ...calm('diskFilled'), segmentBytesMax: 4_096 },
  },
  {
    name: 'counts followers that cannot reach each other in the fault tolerance',
    bug: {
      step: rewriteIncoming('heartbeatResponse', (message) => ({
        ...message,
        unreachableVoters: [],
      })),
    },
    settings: calm('partition'),
  },
  {
    name: 'reports no fault tolerance for a healed group',
    bug: { faultTolerance: () => 0 },
    settings: calm('kill'),
  },
  {
    name: 'verifies its memory only when it saves a snapshot',
    bug: { machine: (machine) => Object.assign(machine, { verify: () => Promise.resolve(true) }) },
    settings: { ...calm('memoryFlip'), snapshotIntervalMs: 0, snapshotLogBytes: 0 },
  },
  {
    name: 'does not scrub its log',
    bug: {
      storage: async (open) => {
        const storage = await open();
        const verifyLog = () => Promise.resolve(undefined);
        return { ...storage, scrub: replaced(storage.scrub, { verifyLog }) };
      },
    },
    settings: { ...calm('bitRot'), snapshotIntervalMs: 0, snapshotLogBytes: 0 },
  },
  {
    name: "ignores a follower's report that its log has regressed",
    bug: {
      step: rewriteIncoming('heartbeatResponse', (message) => ({ ...message, regressed: false })),
    },
    settings: { ...calm('staleCopy'), snapshotIntervalMs: 0, snapshotLogBytes: 0 },
  },
  {
    name: 'resets the peers of an empty disk',
    bug: { resetPeer: (node, voters) => node.resetPeers(voters) },
    settings: { ...calm('emptyReset'), spares: 2 },
  },
  {
    name: 'ignores the commit positions of clients',
    bug: {
      service: (service) =>
        replaced(service, {
          write: (call) => service.write({ ...call, seen: undefined }),
          read: (call) => service.read({ ...call, seen: undefined }),
        }),
    },
    settings: STALE_MAJORITY,
  },
  {
    name: 'forgets its commit index when it restarts',
    bug: {
      storage: async (open) => {
        const storage = await open();
        return { ...storage, log: replaced(storage.log, { recordCommitted: () => undefined }) };
      },
    },
    settings: STALE_MAJORITY,
  },
  {
    name: 'gives all elections the same ID',
    bug: {
      step: (state, event) => {
        // The ID is derived from the sum of the seed and the time.
        const now = 'now' in event ? event.now : state.now;
        Object.assign(state.options, { seed: -Math.floor(Math.max(now, state.now)) });
        return step(state, event);
      },
    },
    settings: STALE_MAJORITY,
  },
];

function countResponsive(status: NodeStatus): number {
  const { voters } = status.configuration.configuration;
  const followers = [...status.stableFollowers.values()];
  const counted = 1 + followers.filter((follower) => isResponsive(follower, status)).length;
  return Math.max(0, counted - (Math.floor(voters.size / 2) + 1));
}
