// Preloaded into a server. On SIGUSR2, writes $HEAP_SNAPSHOT_FOLDER/PID.heapsnapshot. Unlike with
// Node's --heapsnapshot-signal, the file appears only when it is complete.
// This is JavaScript because Node's TypeScript loader would add to the heap.
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { writeHeapSnapshot } from 'node:v8';

process.on('SIGUSR2', () => {
  const file = join(process.env['HEAP_SNAPSHOT_FOLDER'] ?? '.', `${process.pid}.heapsnapshot`);
  renameSync(writeHeapSnapshot(`${file}.partial`), file);
});
