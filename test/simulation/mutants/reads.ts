import type { Effect } from '../../../server/raft/core/effect.ts';
import { LogIndex, MonotonicMs } from '../../../proto/model/ids.ts';
import { step } from '../../../server/raft/core/step.ts';
import type { Settings } from '../settings.ts';
import type { Mutant } from './mutant.ts';
import { forgettingHandover, hearing, received } from './steps.ts';

/** Another leader begins long before the old one hears of it. */
const HANDOVERS: Partial<Settings> = {
  servers: 3,
  clients: 30,
  thinkMs: 300,
  latencyMs: 20,
  faultKinds: new Set(['transfer', 'latency', 'partition']),
  faultIntervalMs: 300,
};

/** Bugs of reads that skip the log (§8; dissertation §6.4). */
export const READS: readonly Mutant[] = [
  {
    name: 'answers reads without a round',
    bug: {
      step: (state, event) => {
        if (event.type !== 'read' || state.role.type !== 'leader') return step(state, event);
        const index = LogIndex(state.commitIndex);
        return [{ type: 'readReady', requestId: event.requestId, index, byLease: false }];
      },
    },
  },
  {
    name: 'answers reads at a member without asking the leader',
    bug: {
      step: (state, event) => {
        if (event.type !== 'read' || event.consistency !== 'member') return step(state, event);
        const index = LogIndex(state.commitIndex);
        return [{ type: 'readReady', requestId: event.requestId, index, byLease: false }];
      },
    },
    settings: { memberReads: true },
  },
  {
    name: 'takes the answer to an old round for that to a new one',
    bug: {
      step: hearing('heartbeatResponse', (response, { role: leader }) => {
        return leader.type === 'leader' ? { ...response, round: leader.round } : response;
      }),
    },
    settings: HANDOVERS,
  },
  {
    name: 'answers reads before an entry of its own term is committed',
    bug: {
      step: (state, event) => {
        const effects = step(state, event);
        const index = state.commitIndex;
        return effects.map((effect): Effect =>
          effect.type === 'readReady' ? { ...effect, index } : effect,
        );
      },
    },
    settings: { syncMs: 50, faultKinds: new Set(['kill', 'transfer', 'partition', 'loss']) },
  },
  {
    name: 'extends its lease from when the answers come',
    bug: {
      step: (state, event) => {
        const { role: leader } = state;
        const before = leader.type === 'leader' ? leader.leaseStart : undefined;
        const effects = step(state, event);
        const isExtended = leader.type === 'leader' && leader.leaseStart !== before;
        if (isExtended && received(event, 'heartbeatResponse') !== undefined) {
          leader.leaseStart = state.now;
        }
        return effects;
      },
    },
    settings: {
      leaderLease: true,
      clockDriftMaxMs: 200,
      faultKinds: new Set(['pause', 'partition', 'oneWayCut']),
      faultIntervalMs: 500,
    },
  },
  {
    name: 'keeps its lease while it hands its leadership over',
    bug: { step: forgettingHandover('read') },
    settings: { ...HANDOVERS, leaderLease: true, clockDriftMaxMs: 200 },
  },
  {
    name: 'is not loyal to a leader that hung up although a lease counts on it',
    bug: {
      step: (state, event) => {
        const isMine = event.type === 'peerDisconnected' && event.peer === state.leader;
        if (isMine && state.role.type === 'follower') {
          state.lastLeaderContact = MonotonicMs(-Infinity);
          state.electionDeadline = state.now;
        }
        return step(state, event);
      },
    },
    settings: {
      leaderLease: true,
      clockDriftMaxMs: 200,
      faultKinds: new Set(['reset', 'partition', 'oneWayCut']),
      faultIntervalMs: 300,
    },
  },
];
