import { isDeepStrictEqual } from 'node:util';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import type { RecoverySpec } from '../../api/atomic-cluster-recovery.ts';
import type { RaiseSpec } from '../../api/cluster/backup-spec.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { PluginError } from '../io/failure.ts';
import { findActive } from '../kube/clusters.ts';
import {
  commandText,
  requireRecoveryInProgress,
  stateOf,
  type RecoveryState,
} from './find-recovery.ts';
import { follow, printOutcome } from './follow.ts';
import { rejection } from './next-steps.ts';
import { requireApprover, updateRecovery } from './update-recovery.ts';
import type { WaitFlags } from '../io/options.ts';

type Resolution = {
  readonly resolution: RecoverySpec['resolution'];
  readonly description: string;
  /** States in which the resolution is allowed. */
  readonly from: readonly RecoveryState[];
  readonly until: readonly RecoveryState[];
  /** States in which the resolution can no longer take effect. */
  readonly tooLate: readonly RecoveryState[];
  /** Explanation printed when the recovery is not in one of the `from` states. */
  readonly otherwise: string;
};

const SEQUENCES_NOTE =
  "sequences stay closed until their next range: wait for the cluster's SequencesReady condition";

const BEFORE_RESET: readonly RecoveryState[] = [
  'Detected',
  'Inventory',
  'Incomplete',
  'Planned',
  'Stale',
  'Approved',
  'Fencing',
  'SafetyCopy',
];

/** The resolutions with which an administrator ends a recovery, by subcommand. */
export const RESOLUTIONS = {
  reopen: {
    resolution: 'Reopen',
    description: 'Enable writes again; the recovery cannot be rolled back afterwards.',
    from: ['Verifying', 'ReadOnly'],
    until: ['Completed'],
    tooLate: [],
    otherwise: 'reopen is possible only once the recovery is ReadOnly',
  },
  rollback: {
    resolution: 'RollBack',
    description: 'Undo the reset; possible while the cluster is still read-only.',
    from: ['Resetting', 'Verifying', 'ReadOnly'],
    until: ['RolledBack'],
    tooLate: ['Reopened', 'Rejoining'],
    otherwise:
      'rollback is possible only between the reset and reopen; before the reset, use abort',
  },
  abort: {
    resolution: 'Abort',
    description: 'Cancel a recovery before any member has been reset.',
    from: BEFORE_RESET,
    // A recovery with a stale plan ends as Failed instead.
    until: ['Aborted', 'Failed'],
    tooLate: ['Verifying', 'ReadOnly', 'Reopened', 'Rejoining'],
    otherwise:
      'survivors have already been reset; use rollback, which is possible while the cluster ' +
      'is still read-only',
  },
} as const satisfies Readonly<Record<string, Resolution>>;

export type ResolutionName = keyof typeof RESOLUTIONS;

export type ResolveFlags = WaitFlags & { readonly raise?: RaiseSpec[] };

/** `kubectl atomic recover reopen|rollback|abort`: sets the resolution and waits for its effect. */
export async function resolveRecovery(
  which: ResolutionName,
  name: string,
  { wait, timeout: timeoutMs, raise }: ResolveFlags,
  context: CommandContext,
): Promise<void> {
  const { deps, terminal } = context;
  const { resolution, until: states, tooLate }: Resolution = RESOLUTIONS[which];
  const { spec } = await findActive(name, deps);
  if (raise !== undefined) requireKeyspaces(raise, spec);
  const validate = (recovery: RecoveryObject) => checkResolution(which, recovery, raise, deps);
  const recovery = await requireRecoveryInProgress(name, deps);
  // Aborting before the reset loses no data, so it needs only the patch permission.
  const isPlainAbort = which === 'abort' && (recovery.spec?.resolution ?? 'None') === 'None';
  if (validate(recovery) !== undefined && !isPlainAbort) await requireApprover(deps);
  const updated = await updateRecovery(name, validate, deps);
  terminal.print(`resolution of ${updated.metadata.name} set to ${resolution}`);
  if (wait) printOutcome(await follow(updated, { states, tooLate, timeoutMs }, context), context);
  if (which === 'reopen' && (spec?.sequences ?? []).length > 0) terminal.print(SEQUENCES_NOTE);
}

/**
 * Returns the spec patch, or undefined if the resolution and the raises are already set.
 * @throws PluginError if the current state does not allow the resolution.
 */
function checkResolution(
  which: ResolutionName,
  recovery: RecoveryObject,
  raises: RaiseSpec[] | undefined,
  deps: Pick<PluginDependencies, 'targetFlags'>,
): Pick<RecoverySpec, 'resolution' | 'raises'> | undefined {
  const { resolution, from, otherwise }: Resolution = RESOLUTIONS[which];
  const { clusterName = '', resolution: before } = recovery.spec ?? {};
  const keepsRaises = raises === undefined || isDeepStrictEqual(raises, recovery.spec?.raises);
  if (before === resolution && keepsRaises) return undefined;
  const state = stateOf(recovery);
  if (from.includes(state)) return { resolution, ...raisesPatch(recovery, raises) };
  throw rejection(`${recovery.metadata.name} is ${state}: ${otherwise}`, {
    description: 'to see the current options',
    command: commandText('status', clusterName, deps),
  });
}

/**
 * The servers check the prefixes, but not for an automatic reopening.
 * @throws PluginError for a keyspace without a user, where a raise would most likely match nothing.
 */
function requireKeyspaces(raises: readonly RaiseSpec[], spec: AtomicClusterObject['spec']): void {
  const ofUsers = (spec?.users ?? []).map(({ name, keyspace = name }) => keyspace);
  const known = new Set([DEFAULT_KEYSPACE, ...ofUsers]);
  const unknown = raises.find(({ keyspace }) => !known.has(keyspace));
  if (unknown === undefined) return;
  throw new PluginError(
    `no user has the keyspace ${unknown.keyspace}; nothing was changed; use one of ` +
      `${[...known].join(', ')}, or set spec.raises of the recovery for the keys of a removed user`,
  );
}

/** @throws PluginError if the operator would reopen without the raises. */
function raisesPatch({ status }: RecoveryObject, raises: RaiseSpec[] | undefined) {
  if (raises === undefined) return {};
  // An operator that knows raises also writes this field.
  if (status?.plan?.sequences !== undefined) return { raises };
  throw new PluginError('the operator is too old for --raise: upgrade it; nothing was changed');
}
