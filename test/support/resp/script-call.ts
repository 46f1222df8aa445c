import type { ScriptCall } from '../../../server/ports/resp/commands/command.ts';
import { digestOf } from '../../../server/ports/resp/commands/script-cache.ts';
import { requestOf } from '../../../server/ports/resp/protocol/request-parser.ts';

/** Returns the call of a script without keys. */
export function scriptCall(source: string, parameters: readonly string[]): ScriptCall {
  return {
    script: { source, digest: digestOf(source) },
    request: requestOf(['eval', ...parameters]),
    keysAt: 1,
    parametersAt: 1,
    protocol: 2,
    isReadOnly: false,
  };
}
