import { randomUUID } from 'node:crypto';
import { run } from '../../../../scripts/local-kubernetes/command.ts';
import { NO_LIMIT, RATE } from '../arguments.ts';
import { keysFrom, type Calls } from './calls.ts';

/** Each call starts `program`, the bundle of `atomic`. It exits with 0 only if a write was applied. */
export function commandCalls(program: string): Calls {
  return (plan) => {
    const env = { ATOMIC_URL: plan.url };
    const atomic = async (...args: readonly string[]): Promise<string> =>
      (await run(process.execPath, [program, ...args], { env })).trim();
    const succeeds = (...args: readonly string[]) => atomic(...args).then(() => true);
    const transaction = (length: number) => (index: number) =>
      succeeds('transaction', ...keysFrom(index, length, plan).map((key) => `add ${key}`));
    return {
      start: () => succeeds('--version'),
      add: (index) => succeeds('add', `key:${index}`),
      'request-id': (index) => succeeds('add', `key:${index}`, `--request-id=${randomUUID()}`),
      transaction: transaction(3),
      'large-transaction': transaction(128),
      reserve: async (index) => {
        const id = await atomic('reserve', '--ttl=1m', `key:${index}`, '2', String(NO_LIMIT));
        return succeeds('settle', id, '1');
      },
      lock: (index) => succeeds('lock', `lock:${index}`, '--', 'true'),
      get: async (index) => Number(await atomic('get', `key:${index}`)) > 0,
      throttle: (index) => succeeds('throttle', `rate:${index}`, String(RATE), '1s'),
      list: async () => (await atomic('list', '--prefix=key:')).split('\n').length >= plan.keys,
    };
  };
}
