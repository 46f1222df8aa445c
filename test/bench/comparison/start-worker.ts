// Runs one start of the comparison. Our client runs here, so V8 compiles it again for each start.
import { parentPort, workerData } from 'node:worker_threads';
import { messageOf } from '../../../common/model/error.ts';
import { measureStart, type StartOptions } from './rounds.ts';
import type { Measurements } from './workloads.ts';

export type WorkerInput = Omit<StartOptions, 'stop' | 'print'>;
/** Lines of progress, and then the result. Any message to the worker aborts it. */
export type WorkerOutput = string | Measurements | Error;

const send = (output: WorkerOutput): void => {
  parentPort?.postMessage(output);
};

const stop = new AbortController();
parentPort?.once('message', () => {
  stop.abort();
});
try {
  send(await measureStart({ ...(workerData as WorkerInput), stop: stop.signal, print: send }));
} catch (error) {
  send(new Error(messageOf(error)));
}
