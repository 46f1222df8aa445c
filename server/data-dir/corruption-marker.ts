import { writeFileSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { FILE_MODE } from '../../common/files/file-modes.ts';
import { messageOf } from '../../common/model/error.ts';
import type { StateCorruption } from '../atomic/state-machine.ts';
import { RaftError, type Logger, type Problems } from '../raft/index.ts';

/** Tells the next start that the server stopped because its state was corrupt. */
const MARKER_FILE = 'state-corrupt.json';

const markerSchema = z.object({
  incarnation: z.string(),
  message: z.string(),
  /** See `StateCorruption`. */
  checkpoint: z.number().optional(),
  /** True if the state differed at the same checkpoint after it was rebuilt from the disk. */
  isRepeated: z.boolean(),
});

type Marker = z.infer<typeof markerSchema>;

/** The disk that a marker may describe. `snapshotIndex` is 0 without a snapshot. */
type Disk = { readonly incarnation: string; readonly snapshotIndex: number };

/** Reports the StateCorrupt problem of a group, also after the restart that repairs it. */
export class CorruptionMarker {
  readonly #dataPath: string;
  readonly #problems: Problems;
  readonly #logger: Logger;
  #incarnation = '';
  #previous: Marker | undefined;

  constructor(dataPath: string, deps: { readonly problems: Problems; readonly logger: Logger }) {
    this.#dataPath = dataPath;
    this.#problems = deps.problems;
    this.#logger = deps.logger;
  }

  /**
   * Reports the corruption that stopped the previous process as resolved, and removes its marker.
   * Call it with the directory locked.
   *
   * @throws RaftError EIO if this disk would rebuild the same wrong state.
   */
  async recover(disk: Disk): Promise<void> {
    this.#incarnation = disk.incarnation;
    const divergence = await divergenceOnDisk(this.#dataPath, disk);
    if (divergence !== '') throw new RaftError('EIO', divergence);
    this.#previous = await readMarker(this.#dataPath);
    if (this.#previous !== undefined) {
      const message = `the state was rebuilt after this fault: ${this.#previous.message}`;
      this.#logger.warn(message);
      this.#problems.raise('StateCorrupt', message);
      this.#problems.resolve('StateCorrupt');
    }
    await rm(join(this.#dataPath, MARKER_FILE), { force: true });
  }

  /** Raises the problem and writes the marker, synchronously because the process exits soon. */
  record({ message, checkpoint }: StateCorruption): void {
    this.#problems.raise('StateCorrupt', message);
    const incarnation = this.#incarnation;
    const previous = this.#previous;
    const isRepeated = previous?.incarnation === incarnation && previous.checkpoint === checkpoint;
    const marker: Marker = { incarnation, message, checkpoint, isRepeated };
    try {
      writeFileSync(join(this.#dataPath, MARKER_FILE), JSON.stringify(marker), { mode: FILE_MODE });
    } catch (error) {
      this.#logger.warn(`cannot write ${MARKER_FILE}`, { reason: messageOf(error) });
    }
  }
}

/**
 * Returns the cause and the remedy if a data directory is known to hold a state that differs from
 * the majority's, or '' otherwise.
 */
export async function divergenceOnDisk(dataPath: string, disk: Disk): Promise<string> {
  const marker = await readMarker(dataPath);
  if (marker?.checkpoint === undefined || marker.incarnation !== disk.incarnation) return '';
  // Replaying the log from an earlier snapshot repeats the comparison at the checkpoint.
  if (!marker.isRepeated && disk.snapshotIndex < marker.checkpoint) return '';
  return (
    `${dataPath} holds a state that differs from the majority's at index ${marker.checkpoint}; ` +
    'if the other members have a leader, replace this member; otherwise keep this disk, and ' +
    `remove ${MARKER_FILE} from it only to accept its state`
  );
}

/** A missing or incomplete marker loses only the report: the self-check finds the fault again. */
async function readMarker(dataPath: string): Promise<Marker | undefined> {
  try {
    return markerSchema.parse(JSON.parse(await readFile(join(dataPath, MARKER_FILE), 'utf8')));
  } catch {
    return undefined;
  }
}
