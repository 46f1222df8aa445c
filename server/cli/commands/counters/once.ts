// The flags with which `add`, `draw` and `transaction` count an event once.
import type { Command } from 'commander';
import type { OnceOptions } from '../../../../client/api/call-types.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import type { Report } from './operation-report.ts';
import { duration, parseName } from './operation-syntax.ts';

export function withOnceFlags(command: Command): Command {
  return command
    .option(
      '--once <id>',
      'ID of an event; a repeat changes nothing, and prints duplicate (with other keys: exit code 5)',
      parseName,
    )
    .option(
      '--once-ttl <duration>',
      'how long to remember the event, such as 3d; it takes the memory of a key for that time',
      duration,
    );
}

/** Returns undefined if the command has neither flag. @throws ExitError if it has only one. */
export function onceOptionsOf(command: Command): OnceOptions | undefined {
  const { once, onceTtl } = command.opts<{ readonly once?: string; readonly onceTtl?: number }>();
  if (once !== undefined && onceTtl !== undefined) return { once, onceTtlMs: onceTtl };
  if (once === undefined && onceTtl === undefined) return undefined;
  const example = 'such as --once evt_1 --once-ttl 3d';
  throw new ExitError(`give both --once and --once-ttl, ${example}`, EXIT.badInput);
}

/** It has no value, which a script could mistake for a new number. */
export function duplicateReportOf({
  applied,
  duplicate,
}: {
  applied: true;
  duplicate: true;
}): Report {
  return { json: { applied, duplicate }, text: 'duplicate', failure: undefined };
}
