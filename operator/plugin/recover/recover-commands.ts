import { type Command, InvalidArgumentError, Option } from 'commander';
import { z } from 'zod';
import { backupSelectorSchema } from '../../api/atomic-cluster-recovery.ts';
import { raiseListSchema, type RaiseSpec } from '../../api/cluster/backup-spec.ts';
import { approveRecovery, type ApproveFlags } from './approve-recovery.ts';
import type { OpenContext } from '../io/dependencies.ts';
import { planRecovery, type PlanRecoveryFlags } from './plan-recovery.ts';
import { showRecovery } from './recovery-status.ts';
import {
  RESOLUTIONS,
  resolveRecovery,
  type ResolutionName,
  type ResolveFlags,
} from './resolve-recovery.ts';
import { outputOption, timeoutOption } from '../io/options.ts';
import type { ViewFlags } from '../render/view.ts';
import { RECOVERY_PLAN_HELP } from '../help.ts';

const TIMEOUT = '10m';
/** The last part of a backup's location, which is unique in its destination. */
const STORED_NAME = /\/(\d{8}T\d{6}[A-Za-z0-9.-]+)\/?$/;

/** Adds `kubectl atomic recover` and its subcommands. */
export function addRecoverCommands(program: Command, context: OpenContext): void {
  const recover = program
    .command('recover')
    .description(
      'Recover from a lost majority, or go back to a backup: plan, approve, then reopen or rollback.',
    );
  recover
    .command('plan <NAME>')
    .option(
      '--from-backup <backup>',
      'replace all data with a backup: its name or location, "latest", or the newest at an RFC 3339 time',
      parseBackup,
    )
    .option(
      '--survivors <pods>',
      'keep only these members; "all" keeps every usable member',
      parseSurvivors,
    )
    .option('--accept-missing <pods>', 'give up the data that only these members hold', parsePods)
    .addOption(timeoutOption('how long to wait for the plan', TIMEOUT))
    .addOption(outputOption())
    .description('Show the lossless alternatives, the recovery plan and its possible data loss.')
    .addHelpText('after', RECOVERY_PLAN_HELP)
    .action((name: string, flags: PlanRecoveryFlags) =>
      planRecovery(name, flags, context('change')),
    );
  recover
    .command('approve <NAME>')
    .requiredOption('--plan <hash>', 'hash of the plan that you reviewed')
    .option(
      '--accept-unfenced <pods>',
      'accept that these members may still serve stale data',
      parsePods,
    )
    .addOption(
      new Option('--reopen <mode>', 'Manual: stay read-only until recover reopen').choices([
        'Manual',
        'Automatic',
      ]),
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--no-wait', 'exit as soon as the approval is saved')
    .addOption(timeoutOption('how long to wait for the recovery', TIMEOUT))
    .description('Approve a plan, so that the operator executes it.')
    .action((name: string, flags: ApproveFlags) => approveRecovery(name, flags, context('change')));
  for (const which of Object.keys(RESOLUTIONS) as ResolutionName[]) {
    const command = recover
      .command(`${which} <NAME>`)
      .option('--no-wait', 'exit as soon as the request is saved')
      .addOption(timeoutOption('how long to wait for the recovery', TIMEOUT))
      .description(RESOLUTIONS[which].description)
      .action((name: string, flags: ResolveFlags) =>
        resolveRecovery(which, name, flags, context('change')),
      );
    if (which !== 'reopen') continue;
    const description = 'first add AMOUNT to the counters with this prefix; can be repeated';
    command.option('--raise <KEYSPACE/PREFIX=AMOUNT>', description, parseRaise);
  }
  recover
    .command('status <NAME>')
    .option('-w, --watch', 'keep watching; without a terminal, print only changes')
    .addOption(outputOption())
    .description('Show the state of the recovery, its plan and the next steps.')
    .action((name: string, flags: ViewFlags) => showRecovery(name, flags, context('read')));
}

function parseRaise(text: string, earlier: readonly RaiseSpec[] = []): readonly RaiseSpec[] {
  const [, keyspace, prefix, amount] = /^([^/]*)\/(.*)=(\d+)$/s.exec(text) ?? [];
  const { data, error } = raiseListSchema('').safeParse([...earlier, { keyspace, prefix, amount }]);
  if (data !== undefined) return data;
  const fault = keyspace === undefined ? '' : ` (${error.issues[0]?.message ?? ''})`;
  throw new InvalidArgumentError(`expected a raise such as shop/orders=1000000${fault}.`);
}

function parseBackup(text: string): string {
  const selector = STORED_NAME.exec(text)?.[1] ?? text;
  const isTime = /^\d{4}-\d\d-\d\dT|^\d.*:/.test(selector);
  if (isTime && !z.iso.datetime({ offset: true }).safeParse(selector).success) {
    throw new InvalidArgumentError(
      'a time needs a date, seconds, and Z or an offset, as in 2027-01-31T10:00:00Z.',
    );
  }
  if (backupSelectorSchema.safeParse(selector).success) return selector;
  throw new InvalidArgumentError(
    'expected the name or location of a backup, latest, or a time such as 2027-01-31T10:00:00Z.',
  );
}

function parseSurvivors(text: string): readonly string[] {
  return text === 'all' ? [] : parsePods(text);
}

function parsePods(text: string): readonly string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.every((name) => /^[a-z0-9][a-z0-9-]*$/.test(name))) return names;
  throw new InvalidArgumentError('expected pod names, such as counters-0,counters-1.');
}
