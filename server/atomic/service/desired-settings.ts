import { totalmem } from 'node:os';
import process from 'node:process';
import { baseBudgetMib, derivedBudgetMib } from '../../../common/model/memory-budget.ts';
import type { MemberSettings, Settings } from '../state/settings.ts';

export const MIB = 1 << 20;
const SECOND_MS = 1_000;

const BUDGET_PER_REQUEST_BYTE = 4;

/** The flags that determine the settings. A size of 0 selects the default. */
export type SettingsFlags = {
  readonly memoryBudgetMib: number;
  readonly requestWindowS: number;
  readonly requestCapacityMib: number;
};

/** The settings of a service that is given none. */
export const DEFAULT_SETTINGS: Settings = {
  memoryBudgetBytes: 1024 * MIB,
  requestWindowMs: 120 * SECOND_MS,
  requestBytesMax: 256 * MIB,
  keyspaceLimits: new Map(),
};

/** Returns the container's memory limit in bytes, or half of the machine's memory without one. */
export function memoryLimitBytes(): number {
  const limit = process.constrainedMemory();
  return limit > 0 && limit < totalmem() ? limit : totalmem() / 2;
}

/** Returns the settings that a server desires for each of its `groups`, which share its memory. */
export function desiredSettings(
  flags: SettingsFlags,
  server: { readonly memoryBytes: number; readonly groups: number },
): MemberSettings {
  const memoryBudgetBytes = (flags.memoryBudgetMib || derivedBudgetMib(server)) * MIB;
  const baseBytes = (flags.memoryBudgetMib || baseBudgetMib(server)) * MIB;
  return {
    memoryBudgetBytes,
    requestWindowMs: flags.requestWindowS * SECOND_MS,
    requestBytesMax: flags.requestCapacityMib * MIB || baseBytes / BUDGET_PER_REQUEST_BYTE,
  };
}
