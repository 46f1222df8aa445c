import type { RecoverySpec } from '../../api/atomic-cluster-recovery.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import type { PluginPorts } from '../dependencies.ts';
import {
  commandText,
  findActive,
  recoveryToAct,
  stateOf,
  type RecoveryState,
} from './find-recovery.ts';
import { follow, tellEnd, type Tools } from './follow.ts';
import { refusal } from './rejection.ts';
import { requireApprover, say } from './say.ts';

type Resolution = {
  readonly resolution: RecoverySpec['resolution'];
  readonly description: string;
  /** States in which it means something. */
  readonly from: readonly RecoveryState[];
  readonly until: readonly RecoveryState[];
  /** States from which it cannot come about any more. */
  readonly tooLate: readonly RecoveryState[];
  /** Why not in other states. */
  readonly otherwise: string;
};

const BEFORE_RESET: readonly RecoveryState[] = [
  ...(['Detected', 'Inventory', 'Incomplete', 'Planned', 'Stale'] as const),
  ...(['Approved', 'Fencing', 'SafetyCopy'] as const),
];

/** The ways in which a person ends a recovery. */
export const RESOLUTIONS = {
  reopen: {
    resolution: 'Reopen',
    description: 'Take writes again; there is no way back from here.',
    from: ['Verifying', 'ReadOnly'],
    until: ['Completed'],
    tooLate: [],
    otherwise: 'writes can be taken again when it is ReadOnly',
  },
  rollback: {
    resolution: 'RollBack',
    description: 'Go back to how it was, as long as only reads are served.',
    from: ['Resetting', 'Verifying', 'ReadOnly'],
    until: ['RolledBack'],
    tooLate: ['Reopened', 'Rejoining'],
    otherwise: 'before the reset it is given up by abort, after the reopening there is no way back',
  },
  abort: {
    resolution: 'Abort',
    description: 'Give a recovery up before anything was reset.',
    from: BEFORE_RESET,
    // A plan that has become stale fails by itself.
    until: ['Aborted', 'Failed'],
    tooLate: ['Verifying', 'ReadOnly', 'Reopened', 'Rejoining'],
    otherwise:
      'survivors were reset; rollback undoes that as long as only reads are served, and nothing does afterwards',
  },
} as const satisfies Readonly<Record<string, Resolution>>;

export type ResolutionName = keyof typeof RESOLUTIONS;

/** `kubectl atomic recover reopen`, `rollback`, `abort`: says it, and waits until it is so. */
export async function resolveRecovery(
  which: ResolutionName,
  name: string,
  { wait, timeout: timeoutMs }: { readonly wait: boolean; readonly timeout: number },
  tools: Tools,
): Promise<void> {
  const { ports, terminal } = tools;
  const { resolution, until: states, tooLate }: Resolution = RESOLUTIONS[which];
  await findActive(name, ports);
  const judge = (recovery: RecoveryObject) => judgeResolution(which, recovery, ports);
  const recovery = await recoveryToAct(name, ports);
  // Whoever may write the object may give up what has not begun: it loses nothing.
  const isPlain = which === 'abort' && (recovery.spec?.resolution ?? 'None') === 'None';
  if (judge(recovery) !== undefined && !isPlain) await requireApprover(ports);
  const said = await say(name, judge, ports);
  terminal.print(`resolution of ${said.metadata.name} is ${resolution}`);
  if (wait) tellEnd(await follow(said, { states, tooLate, timeoutMs }, tools), tools);
}

/** What to say; undefined: it was said before. @throws PluginError when it would mean nothing. */
function judgeResolution(
  which: ResolutionName,
  recovery: RecoveryObject,
  ports: Pick<PluginPorts, 'where'>,
): Pick<RecoverySpec, 'resolution'> | undefined {
  const { resolution, from, otherwise }: Resolution = RESOLUTIONS[which];
  const { clusterName = '', resolution: before } = recovery.spec ?? {};
  if (before === resolution) return undefined;
  const state = stateOf(recovery);
  if (from.includes(state)) return { resolution };
  throw refusal(`${recovery.metadata.name} is ${state}: ${otherwise}`, {
    what: 'see what can be done now',
    command: commandText('status', clusterName, ports),
  });
}
