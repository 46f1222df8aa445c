import { Command, InvalidArgumentError, Option } from 'commander';
import { approveRecovery, type ApproveFlags } from './approve-recovery.ts';
import type { CommandContext } from '../io/dependencies.ts';
import { planRecovery, type PlanRecoveryFlags } from './plan-recovery.ts';
import { showRecovery } from './recovery-status.ts';
import { RESOLUTIONS, resolveRecovery, type ResolutionName } from './resolve-recovery.ts';
import { outputOption, timeoutOption } from '../io/options.ts';

const TIMEOUT = '10m';

type ContextOf = (command: Command) => CommandContext;

/** Builds `kubectl atomic recover` and its subcommands. */
export function recoverCommand(contextOf: ContextOf): Command {
  const command = new Command('recover').description(
    'Recover a cluster that has lost its majority: plan, approve, then reopen or rollback.',
  );
  command.addCommand(planCommand(contextOf));
  command.addCommand(approveCommand(contextOf));
  for (const name of Object.keys(RESOLUTIONS) as ResolutionName[]) {
    command.addCommand(resolveCommand(name, contextOf));
  }
  command.addCommand(statusCommand(contextOf));
  return command;
}

function planCommand(contextOf: ContextOf): Command {
  const command = new Command('plan')
    .argument('<NAME>')
    .option(
      '--survivors <pods>',
      'keep only these members; "all" keeps every usable member',
      parseSurvivors,
    )
    .option('--accept-missing <pods>', 'give up the data that only these members hold', parsePods)
    .addOption(timeoutOption('how long to wait for the plan', TIMEOUT))
    .addOption(outputOption())
    .description('Show the lossless alternatives, the recovery plan and its possible data loss.');
  return command.action((name: string) =>
    planRecovery(name, command.opts<PlanRecoveryFlags>(), contextOf(command)),
  );
}

function approveCommand(contextOf: ContextOf): Command {
  const command = new Command('approve')
    .argument('<NAME>')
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
    .description('Approve a plan, so that the operator executes it.');
  return command.action((name: string) =>
    approveRecovery(name, command.opts<ApproveFlags>(), contextOf(command)),
  );
}

function resolveCommand(which: ResolutionName, contextOf: ContextOf): Command {
  const command = new Command(which)
    .argument('<NAME>')
    .option('--no-wait', 'exit as soon as the request is saved')
    .addOption(timeoutOption('how long to wait for the recovery', TIMEOUT))
    .description(RESOLUTIONS[which].description);
  return command.action((name: string) => {
    const flags = command.opts<{ readonly wait: boolean; readonly timeout: number }>();
    return resolveRecovery(which, name, flags, contextOf(command));
  });
}

function statusCommand(contextOf: ContextOf): Command {
  const command = new Command('status')
    .argument('<NAME>')
    .option('-w, --watch', 'keep watching; without a terminal, print only changes')
    .addOption(outputOption())
    .description('Show the state of the recovery, its plan and the next steps.');
  return command.action((name: string) => {
    const flags = command.opts<{ readonly output: 'text' | 'json'; readonly watch?: boolean }>();
    return showRecovery(name, flags, contextOf(command));
  });
}

function parseSurvivors(text: string): readonly string[] {
  return text === 'all' ? [] : parsePods(text);
}

function parsePods(text: string): readonly string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.every((name) => /^[a-z0-9][a-z0-9-]*$/.test(name))) return names;
  throw new InvalidArgumentError('expected pod names, such as counters-0,counters-1.');
}
