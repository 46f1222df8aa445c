import { writeFile } from 'node:fs/promises';
import { Option } from 'commander';
import type { JobResult } from '../../../../common/backup/job-result.ts';
import type { BackupManifest } from '../../../../common/backup/manifest.ts';
import type { Kept } from '../../../../common/backup/retention.ts';
import { messageOf } from '../../../../common/model/error.ts';
import { shortened } from '../../../../common/text/shortened.ts';
import { DestinationInUseError, reasonOf } from '../../../backup/backup-error.ts';
import { sizeOf } from '../../../backup/backup.ts';
import type { TakenRanges } from '../../../backup/ranges/take-ranges.ts';

/** Kubernetes truncates a longer termination message, which would no longer be JSON. */
const RESULT_BYTES_MAX = 4_095;
const WARNINGS_MAX = 5;

/** A backup that was saved or restored. */
export type BackupOutcome = {
  readonly location: string;
  readonly manifest: BackupManifest;
  readonly warnings: readonly string[];
  readonly oldestKept?: string;
  readonly kept?: Kept;
  readonly destinationShared?: true;
  readonly missingBackup?: string;
  readonly identity?: Extract<JobResult, { ok: true }>['identity'];
  readonly raised?: Extract<JobResult, { ok: true }>['raised'];
};

/** A destination that holds no backups. */
export type EmptyOutcome = { readonly location: string; readonly empty: true };

type Outcome = BackupOutcome | EmptyOutcome | (TakenRanges & { readonly location: string });

/** Creates `--termination-log`. */
export function terminationLogOption(): Option {
  return new Option(
    '--termination-log <file>',
    "for the operator's Jobs: write the result or the failure to this file, as JSON",
  );
}

/** Runs a command and writes its `JobResult` to `path`, if there is one. */
export async function withTerminationLog<T extends Outcome>(
  path: string | undefined,
  run: () => Promise<T>,
): Promise<T> {
  if (path === undefined) return run();
  // An unwritable file fails the command before it has any effect.
  await writeFile(path, '');
  let outcome: T;
  try {
    outcome = await run();
  } catch (error) {
    const reason = reasonOf(error) ?? 'Failed';
    const newest = error instanceof DestinationInUseError ? error.newest : undefined;
    const text = resultText({ ok: false, reason, message: messageOf(error), newest });
    await writeFile(path, text).catch(() => undefined);
    throw error;
  }
  await writeFile(path, resultText(successOf(outcome)));
  return outcome;
}

function successOf(outcome: Outcome): JobResult {
  if ('grants' in outcome) {
    const warnings = outcome.warnings.slice(0, WARNINGS_MAX);
    return { ok: true, location: outcome.location, sizeBytes: 0, index: 0, counters: 0, warnings };
  }
  if ('empty' in outcome) {
    return { ok: true, ...outcome, sizeBytes: 0, index: 0, counters: 0, warnings: [] };
  }
  const { location, manifest, warnings, oldestKept, kept, destinationShared, raised } = outcome;
  const { lastIncludedIndex: index, counters, startedAt } = manifest;
  return {
    ok: true,
    location,
    sizeBytes: sizeOf(manifest),
    index,
    counters,
    startedAt,
    oldestKept,
    kept,
    destinationShared,
    missingBackup: outcome.missingBackup,
    identity: outcome.identity,
    raised,
    warnings: warnings.slice(0, WARNINGS_MAX),
  };
}

/** Shortens the messages until the JSON fits. */
function resultText(result: JobResult): string {
  for (let length = RESULT_BYTES_MAX; ; length = Math.floor(0.8 * length)) {
    const text = JSON.stringify(
      result.ok
        ? { ...result, warnings: result.warnings.map((warning) => shortened(warning, length)) }
        : { ...result, message: shortened(result.message, length) },
    );
    if (Buffer.byteLength(text) <= RESULT_BYTES_MAX || length === 0) return text;
  }
}
