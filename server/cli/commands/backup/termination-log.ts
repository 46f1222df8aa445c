import { writeFile } from 'node:fs/promises';
import { Option } from 'commander';
import { RESULT_BYTES_MAX, type JobResult } from '../../../../common/backup/job-result.ts';
import type { BackupManifest } from '../../../../common/backup/manifest.ts';
import { packKept, type Kept } from '../../../../common/backup/retention.ts';
import { messageOf, systemErrorCode } from '../../../../common/model/error.ts';
import { shortened } from '../../../../common/text/shortened.ts';
import { DestinationInUseError, reasonOf } from '../../../backup/backup-error.ts';
import { sizeOf } from '../../../backup/backup.ts';
import type { TakenRanges } from '../../../backup/ranges/take-ranges.ts';

/** Shorter messages no longer tell the cause and the remedy. */
const MESSAGE_LENGTH_MIN = 150;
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
    const isVolumeFull = lacksSpace(error) || undefined;
    const text = resultText({ ok: false, reason, message: messageOf(error), isVolumeFull, newest });
    await writeFile(path, text).catch(() => undefined);
    throw error;
  }
  await writeFile(path, resultText(successOf(outcome)));
  return outcome;
}

function lacksSpace(error: unknown): boolean {
  return error instanceof Error && (systemErrorCode(error) === 'ENOSPC' || lacksSpace(error.cause));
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

/** Returns the fullest form that fits. Kubernetes would truncate a longer one, which is then no JSON. */
function resultText(result: JobResult): string {
  let text = '';
  for (const form of formsOf(result)) {
    text = JSON.stringify(form);
    if (Buffer.byteLength(text) <= RESULT_BYTES_MAX) break;
  }
  return text;
}

/** Yields a result in ever shorter forms. The command's output has the whole messages. */
function* formsOf(result: JobResult): Generator<JobResult> {
  if (!result.ok) {
    for (const length of lengths()) yield { ...result, message: shortened(result.message, length) };
    yield { ...result, message: shortened(result.message, MESSAGE_LENGTH_MIN), newest: undefined };
    return;
  }
  yield result;
  const { kept, ...rest } = result;
  const packed = { ...rest, packedKept: kept && packKept(kept) };
  const cut = (length: number) => result.warnings.map((warning) => shortened(warning, length));
  for (const length of lengths()) yield { ...packed, warnings: cut(length) };
  const brief = cut(MESSAGE_LENGTH_MIN);
  for (let count = brief.length; count > 0; count--) {
    yield { ...packed, warnings: brief.slice(0, count) };
  }
  yield { ...rest, warnings: brief.slice(0, 1) };
}

function* lengths(): Generator<number> {
  for (let length = RESULT_BYTES_MAX; length >= MESSAGE_LENGTH_MIN; length *= 0.9) {
    yield Math.floor(length);
  }
}
