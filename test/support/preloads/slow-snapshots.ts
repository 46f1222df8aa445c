// Preloaded into a server with --import. While the file DATA_PATH.slow exists, each write of a
// snapshot's state file takes as many milliseconds as that file says.
import { existsSync, promises } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';

const FLAG = '--data_path=';
const dataPath = process.argv.find((argument) => argument.startsWith(FLAG)) ?? '';
const marker = `${dataPath.slice(FLAG.length)}.slow`;
const { open } = promises;

async function delay(): Promise<void> {
  const delayMs = Number(await promises.readFile(marker, 'utf8').catch(() => '0'));
  const endsAt = performance.now() + delayMs;
  while (performance.now() < endsAt && existsSync(marker)) await pause(20);
}

const openSlowly: typeof open = async (path, flags, mode) => {
  const file = await open(path, flags, mode);
  if (typeof path !== 'string' || !path.endsWith('counters.bin')) return file;
  const append = file.appendFile.bind(file);
  file.appendFile = (bytes) => delay().then(() => append(bytes));
  return file;
};

Object.assign(promises, { open: openSlowly });
syncBuiltinESMExports();
