import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import type { ServerFacts } from '../../../server/ports/resp/commands/command.ts';
import { ScriptCaches } from '../../../server/ports/resp/commands/script-cache.ts';

/** Returns the facts of an idle member of a group of three. */
export function serverFacts(overrides: Partial<ServerFacts> = {}): ServerFacts {
  return {
    version: '0',
    format: () => NEWEST_FORMAT,
    prefixes: () => [],
    wallTimeMs: () => 0,
    quorumSize: () => 2,
    usage: () => ({
      uptimeSeconds: 0,
      allocatedBytes: 0,
      keys: [],
      expiringKeys: [],
    }),
    counts: { openConnections: 0, totalConnections: 0, totalCommands: 0, blockedConnections: 0 },
    scripts: new ScriptCaches().of(DEFAULT_KEYSPACE),
    ...overrides,
  };
}
