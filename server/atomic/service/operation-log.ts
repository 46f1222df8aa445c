import { COMPARE_EXCHANGE, EXCHANGE, type WriteKind } from '../../../proto/model/operation-kind.ts';
import type { Logger } from '../../raft/index.ts';
import { DONE, type Results } from '../state/results.ts';
import { writeKindAt, type Command, type Section } from '../state/command.ts';
import { INT64_BYTES } from '../state/int64.ts';
import type { SingleResult } from './single-operation.ts';

type Applied = SingleResult & {
  readonly name: 'get' | 'exchange' | 'cas';
  readonly id: bigint;
  readonly index: number;
};

const WRITE_NAMES: Readonly<Record<WriteKind, Applied['name']>> = {
  [EXCHANGE]: 'exchange',
  [COMPARE_EXCHANGE]: 'cas',
};

/** Logs an applied operation from an entry in braft's format. */
export function logSingle(
  logger: Logger,
  applied: {
    readonly command: Extract<Command, { type: 'get' | 'exchange' | 'compareExchange' }>;
    readonly index: number;
    readonly result: SingleResult;
  },
): void {
  const { command, index, result } = applied;
  const name = command.type === 'compareExchange' ? 'cas' : command.type;
  logger.info(lineOf({ ...result, name, id: command.id, index }));
}

/** Logs the operations of an applied batch, one line each. */
export function logBatch(
  logger: Logger,
  applied: {
    readonly sections: readonly Section[];
    readonly index: number;
    readonly results: Results;
  },
): void {
  const { sections, index, results } = applied;
  const { values, statuses } = results;
  const old = new DataView(values.buffer, values.byteOffset, values.byteLength);
  let position = 0;
  for (const [number, section] of sections.entries()) {
    const { data, count, idsAt, newAt } = section;
    const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
    for (let at = 0; at < count; at++, position++) {
      if (results.isExpired(number)) continue;
      const success = statuses[position] === DONE;
      const oldValue = old.getBigInt64(position * INT64_BYTES, true);
      const line = lineOf({
        name: WRITE_NAMES[writeKindAt(section, at)],
        id: view.getBigInt64(idsAt + at * INT64_BYTES, true),
        index,
        success,
        oldValue,
        newValue: success ? view.getBigInt64(newAt + at * INT64_BYTES, true) : oldValue,
      });
      logger.info(line);
    }
  }
}

/** Formats the line that braft's example logs with --log_applied_task. */
function lineOf({ name, id, index, success, oldValue, newValue }: Applied): string {
  return (
    `Handled operation ${name} on id=${id} at log_index=${index} success=${Number(success)} ` +
    `old_value=${oldValue} new_value=${newValue}`
  );
}
