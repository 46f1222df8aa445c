import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import type { Step, Word } from '../valkey-steps.ts';
import type { Calls } from './calls.ts';

/**
 * Sends the steps of a plan with ioredis. A waiting WAITAOF blocks its connection, so each writer has
 * its own. The readers share one, which batches their commands.
 */
export function valkeyCalls(): Calls {
  const writers: Redis[] = [];
  let reader: Redis | undefined;
  return ({ url, feature, keys, steps }) => {
    const send = async (step: Step, index: number, caller: number, id: string) => {
      const textOf = ({ text, offset, hasId }: Word): string => {
        if (offset !== undefined) return `${text}${(index + offset) % keys}`;
        return hasId ? `${text}${id}` : text;
      };
      const commands = step.map((command) => command.map(textOf));
      if (feature === 'get') {
        reader ??= new Redis(url, { enableAutoPipelining: true });
        return (await reader.get(commands[0]?.[1] ?? '')) !== null;
      }
      const pipeline = (writers[caller] ??= new Redis(url)).pipeline();
      for (const [name = '', ...args] of commands) pipeline.call(name, args);
      return (await pipeline.exec())?.every(([error, reply]) => error === null && Boolean(reply));
    };
    const call = async (index: number, caller: number): Promise<boolean> => {
      const id = randomUUID();
      for (const step of steps) if ((await send(step, index, caller, id)) !== true) return false;
      return true;
    };
    return { [feature]: call };
  };
}
