import { execFileSync } from 'node:child_process';
import {
  closeSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const MEBIBYTE = 1_048_576;

/** A small ext4 file system on a loop device, for disk fault tests. Needs root on Linux. */
export class SmallDisk {
  readonly path: string;
  /** The backing image file. */
  readonly image: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'atomicraft-disk-'));

  constructor(mebibytes: number) {
    this.path = join(this.#folder, 'mounted');
    this.image = join(this.#folder, 'image');
    const file = openSync(this.image, 'w');
    ftruncateSync(file, mebibytes * MEBIBYTE);
    closeSync(file);
    execFileSync('mkfs.ext4', ['-q', '-m', '0', this.image]);
    mkdirSync(this.path);
    this.#mount();
  }

  /** Fills the file system until only `leftBytes` are free. Call it again to take freed blocks. */
  fill(leftBytes = 0): void {
    const file = openSync(join(this.path, 'ballast'), 'a');
    try {
      for (const size of [MEBIBYTE, 4096, 1]) fillWith(file, new Uint8Array(size));
      ftruncateSync(file, fstatSync(file).size - leftBytes);
    } finally {
      closeSync(file);
    }
  }

  /** Undoes `fill` and syncs, so that the disk is not full again after a power loss. */
  free(): void {
    rmSync(join(this.path, 'ballast'));
    const folder = openSync(this.path, 'r');
    fsyncSync(folder);
    closeSync(folder);
  }

  /** Makes all further writes fail, as after a device error. */
  fail(): void {
    execFileSync('mount', ['-o', 'remount,abort', this.path]);
  }

  /** Remounts the file system, keeping only synced data. It must not be in use. */
  repair(): void {
    execFileSync('umount', [this.path]);
    this.#mount();
  }

  /** Blocks all writes until `during` completes. */
  async stall(during: () => Promise<void>): Promise<void> {
    execFileSync('fsfreeze', ['--freeze', this.path]);
    try {
      await during();
    } finally {
      execFileSync('fsfreeze', ['--unfreeze', this.path]);
    }
  }

  remove(): void {
    execFileSync('umount', [this.path]);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #mount(): void {
    execFileSync('mount', ['-o', 'loop', this.image, this.path]);
  }
}

function fillWith(file: number, bytes: Uint8Array): void {
  try {
    while (writeSync(file, bytes) > 0);
  } catch (error) {
    // No instanceof: the error comes from outside the realm that Jest runs tests in.
    if (!String(error).includes('ENOSPC')) throw error;
  }
}
