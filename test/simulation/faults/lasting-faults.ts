import type { NodeStatus } from '../../../server/raft/node/node-status.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Details } from './fault-targets.ts';

/** The mean time of a sync in the majority. A single sync takes up to half as long again. */
const MAJORITY_SYNC_MS_MAX = 1_000;
const OTHER_SYNC_MS_MAX = 20_000;
const LINK_DELAY_MS_MAX = 3_000;

export type LastingFaults = {
  /** A majority of the voters. They run, and the links between them are healthy. */
  readonly majority: readonly SimulatedServer[];
  /** The mean time of a sync at the slowest of them. */
  readonly majoritySyncMs: number;
  /** The slowest sync plus the slowest round trip of the other servers. A stall does not count. */
  readonly otherDelayMs: number;
  /** Lists the faults, for the message of a violation. */
  readonly text: string;
};

/**
 * Chooses a majority and slows some of its disks. The other servers stop, or get slow or stalled disks and
 * links that delay or lose messages in either direction. Only the simulation's healing ends these faults.
 */
export function injectLastingFaults(leader: NodeStatus, details: Details): LastingFaults {
  const { targets, random } = details;
  const { voters } = leader.configuration.configuration;
  // A faulty leader is the hardest case, so it is often the last choice.
  const last = random.chance(0.5) ? leader.peer : undefined;
  const members = random
    .shuffle(targets.servers.filter(({ peer }) => voters.has(peer)))
    .toSorted((a, b) => Number(a.peer === last) - Number(b.peer === last));
  const quorum = Math.floor(voters.size / 2) + 1;
  const majority = members.slice(0, random.chance(0.2) ? voters.size : quorum);
  const faults: string[] = [];
  // Volumes that are throttled alike keep the members in step, which favours split votes.
  const steadyShare = random.chance(0.5) ? random.between(0.1, 1) : undefined;
  const slowDown = (server: SimulatedServer, syncMsMax: number): number => {
    server.speed.syncMs = syncMsMax * (steadyShare ?? random.between(0.1, 1));
    server.speed.isSteady = steadyShare !== undefined;
    faults.push(`${server.peer} syncs in ${Math.round(server.speed.syncMs)} ms`);
    return server.speed.syncMs;
  };
  const slowShare = random.pick([0, 0.4, 0.4, 1, 1]) ?? 0;
  const syncsMs = majority.map((server) =>
    random.chance(slowShare) ? slowDown(server, MAJORITY_SYNC_MS_MAX) : server.speed.syncMs,
  );
  let otherDelayMs = 0;
  const stoppedShare = random.pick([0, 0, 0.3, 1]) ?? 0;
  for (const server of targets.servers.filter((one) => !majority.includes(one))) {
    if (random.chance(stoppedShare)) {
      targets.stop(server);
      faults.push(`${server.peer} is down`);
      continue;
    }
    let delayMs = disturbLinks(server, faults, details);
    const disk = random.pick(['healthy', 'slow', 'verySlow', 'stalled'] as const);
    if (disk === 'slow') delayMs += slowDown(server, MAJORITY_SYNC_MS_MAX);
    if (disk === 'verySlow') delayMs += slowDown(server, OTHER_SYNC_MS_MAX);
    if (disk === 'stalled') {
      server.stallSyncs();
      faults.push(`${server.peer} is stalled`);
    }
    otherDelayMs = Math.max(otherDelayMs, delayMs);
  }
  const text = [`the majority is ${majority.map(({ peer }) => peer).join(' ')}`, ...faults].join(
    ', ',
  );
  targets.trace.event('lasting faults', () => text);
  return { majority, majoritySyncMs: Math.max(...syncsMs), otherDelayMs, text };
}

/** Returns the time of the server's slowest round trip, including the messages that it must repeat. */
function disturbLinks(server: SimulatedServer, faults: string[], details: Details): number {
  const { targets, random } = details;
  const faultShare = random.pick([0, 0.3, 0.3, 0.6, 1]) ?? 0;
  // With cuts alone, a leader often keeps its quorum of heartbeats.
  const kinds = random.chance(0.4) ? (['cut'] as const) : (['cut', 'loss', 'delay'] as const);
  const links = targets.servers
    .filter((other) => other !== server)
    .flatMap(({ peer }) => [[server.peer, peer] as const, [peer, server.peer] as const])
    .filter(() => random.chance(faultShare));
  let slowestMs = 0;
  for (const [from, to] of links) {
    const kind = random.pick(kinds);
    if (kind === 'cut') {
      targets.network.setCut(from, to, { cut: true });
      faults.push(`${from} cannot reach ${to}`);
      continue;
    }
    const lossChance = kind === 'loss' ? random.between(0.05, 0.9) : 0;
    const delayMs = kind === 'delay' ? random.between(50, LINK_DELAY_MS_MAX) : 0;
    targets.network.degrade(from, to, { lossChance, delayMs });
    const what =
      kind === 'loss' ? `loses ${lossChance.toFixed(2)}` : `takes ${Math.round(delayMs)} ms`;
    faults.push(`${from} to ${to} ${what}`);
    // A lost append is sent again after the next heartbeat's response.
    const repeatsMs = (lossChance * 100) / (1 - lossChance) ** 2;
    slowestMs = Math.max(slowestMs, 2 * (delayMs + repeatsMs));
  }
  return slowestMs;
}
