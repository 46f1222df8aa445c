import { readFileSync } from 'node:fs';
import type { Protocol } from '../../../server/ports/resp/protocol/reply.ts';

type Recorded = Readonly<Record<'command' | `${'valkey' | 'redis'}_resp${Protocol}`, string>>;

/** An inline command and the reply that we must give, or undefined if any reply will do. */
export type Step = { readonly command: string; readonly expected: string | undefined };

/** The pseudo-command after which the key `k` has expired. */
export const SLEEP = 'sleep';

const UNSUPPORTED = /^(INCRBYFLOAT|MSETEX|DIGEST|EXPIRETIME|WATCH|EVALSHA) /;
/** The reply of an EXEC that WATCH has cancelled. */
const CANCELLED = '*-1\r\n';

/**
 * Returns the sequences that were recorded from Valkey 9.1.0 and Redis 8.8.0, each from an empty
 * database. The expected replies are Valkey's, or Redis's for a sequence with INCREX or DELEX.
 */
export function recordedSequences(protocol: Protocol): Step[][] {
  const text = readFileSync(new URL('../../fixtures/resp-replies.json', import.meta.url), 'utf8');
  return (JSON.parse(text) as readonly (readonly Recorded[])[]).map((sequence) => {
    const server = sequence.some(({ command }) => /^(INCREX|DELEX) /.test(command))
      ? 'redis'
      : 'valkey';
    return sequence.map((step, at) => {
      const followsMsetex = sequence[at - 1]?.command.startsWith('MSETEX') === true;
      const isOmitted =
        UNSUPPORTED.test(step.command) || followsMsetex || step.valkey_resp2 === CANCELLED;
      return {
        command: step.command,
        expected: isOmitted ? undefined : step[`${server}_resp${protocol}`],
      };
    });
  });
}
