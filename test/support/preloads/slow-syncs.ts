// Preloaded into a server with --import. While the file SLOW_DISK_FILE exists, each sync of a file
// or a directory takes as many milliseconds longer as that file says. See ../disk/slow-disk.ts.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';

const marker = process.env['SLOW_DISK_FILE'] ?? '';
const { fdatasync } = fs;
const { open } = fs.promises;

function delayMs(): number {
  try {
    return Number(fs.readFileSync(marker, 'utf8'));
  } catch {
    return 0;
  }
}

function syncSlowly(descriptor: number, done: fs.NoParamCallback): void {
  const ms = delayMs();
  if (ms > 0) setTimeout(fdatasync, ms, descriptor, done);
  else fdatasync(descriptor, done);
}

const openSlowly: typeof open = async (path, flags, mode) => {
  const file = await open(path, flags, mode);
  const sync = file.sync.bind(file);
  file.sync = () => {
    const ms = delayMs();
    return ms > 0 ? pause(ms).then(sync) : sync();
  };
  return file;
};

Object.assign(fs, { fdatasync: syncSlowly });
Object.assign(fs.promises, { open: openSlowly });
syncBuiltinESMExports();
