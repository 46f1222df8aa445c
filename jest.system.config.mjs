// The tests that need root, a cluster or other programs. A bare `npx jest` does not run them.
import config, { project } from './jest.config.mjs';

/**
 * These files cannot retry a command that has timed out, because they check exact replies under load,
 * or the order of waiters. The servers of other files would cause such timeouts on a small machine.
 */
const ALONE = filesOf([
  'system/releases/mixed-versions',
  'system/locks/lock-ports',
  'system/locks/lock-shared-connection',
]);

/**
 * CI leaves these slow files to `npm run test:long`, because it runs a cheaper test of their subject,
 * which each comment names. `npm run test:system` includes them.
 */
const THOROUGH = filesOf([
  // The simulator, and the other files of system/group and system/disks.
  'system/disks/full-volumes',
  'system/disks/inspect',
  'system/disks/slow-disks',
  'system/group/faulty-member',
  'system/group/follower-reads',
  'system/group/member-calls',
  'system/group/membership',
  'system/group/operated',
  'system/group/readiness',
  'system/group/stall',
  // unit/server/backup, system/backup/{backup,restore}, and the models of sequences.
  'system/backup/backup-recovery',
  'system/backup/backup-s3',
  'system/sequences/sequence-continuity',
  'system/sequences/sequences',
  // unit/client, and languages/clients.
  'system/connections/client-outage',
  'system/connections/client-routing',
  'system/connections/one-address',
  'system/connections/proxies',
  'system/connections/slow-servers',
  'system/counters/corrections',
  'system/counters/reservation-expiry',
  'system/counters/settlement-faults',
  'system/locks/lock-client',
  'system/locks/lock-delayed-request',
  // unit/server/cli, system/commands/command-line and system/redis/copy-size.
  'system/commands/command-help',
  'system/commands/counter-commands',
  'system/commands/decoy-group',
  'system/commands/watch-calls',
  'system/locks/lock-command',
  'system/redis/copy',
  // unit/server/ports/resp, and test/fuzz.
  'system/redis/resp-differential',
  'system/redis/resp-slow-commits',
  'system/security/fuzz',
  // system/monitoring/{promtool,status-page}.
  'system/monitoring/promtool-scrapes',
  'system/monitoring/promtool-slo',
  'system/monitoring/status-page-outages',
  // system/releases/{mixed-versions,released-data}.
  'system/releases/older-backups',
  'system/releases/rolling-upgrade',
  // system/guides/{recipes,shell-samples}, and system/programs/start-script.
  'system/guides/server-samples',
  'system/guides/tutorial',
  // languages/clients, languages/failover, and languages/redis/{clients,failover}.
  'languages/certificates/certificates',
  'languages/certificates/redis-samples',
  'languages/commands/commands',
  'languages/examples',
  'languages/limiters/limiters',
  'languages/locks/examples',
  'languages/locks/locks',
  'languages/redis/examples',
  'languages/redis/resend',
  'languages/redis/restart',
  // unit/linearizability.
  'languages/porcupine',
]);

function filesOf(names) {
  return names.map((name) => `<rootDir>/test/${name}.test.ts`);
}

/** @type {import('jest').Config} */
export default {
  ...config,
  projects: [
    project('system', ['system'], [...ALONE, ...THOROUGH]),
    { ...project('system-alone', []), testMatch: ALONE },
    { ...project('thorough', []), testMatch: THOROUGH },
    project('packages', ['packages']),
    project('docs', ['docs']),
    project('languages', ['languages'], THOROUGH),
    project('cluster', ['cluster']),
    project('long', ['long']),
  ],
  // Most projects share a cluster or a build folder. CI runs `system` and `languages` with two workers.
  maxWorkers: 1,
  testTimeout: 600_000,
};
