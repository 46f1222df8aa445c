import { readFileSync } from 'node:fs';
import type { IncomingHttpHeaders } from 'node:http2';
import type { ServerProcess } from '../support/processes/cluster-process.ts';

const DETAILS_BYTES_MAX = 2_048;
/** Many gRPC clients reject more. HTTP/2 counts 32 bytes for each entry, besides its text. */
const METADATA_BYTES_MAX = 8_192;
const ENTRY_BYTES = 32;
/** What our code and grpc-js respond with after an unexpected exception. */
const GENERIC_ERROR = /internal error|Unknown error|handler threw|Error serializing/;
const LOGGED_EXCEPTION = /^.*(after an exception|uncaught exception).*$/m;

/** @throws Error if a gRPC client could not read these headers or trailers, or they hide a bug. */
export function checkMetadata(metadata: IncomingHttpHeaders): void {
  const details = String(metadata['grpc-message'] ?? '');
  if (details.length > DETAILS_BYTES_MAX) {
    throw new Error(`the status text has ${details.length} bytes`);
  }
  checkResponse(decodeURIComponent(details));
  const bytes = Object.entries(metadata).reduce((sum, [key, value]) => {
    return sum + ENTRY_BYTES + key.length + String(value).length;
  }, 0);
  if (bytes >= METADATA_BYTES_MAX) throw new Error(`the metadata has ${bytes} bytes`);
}

/** @throws Error if a response reports an unexpected exception. */
export function checkResponse(text: string): void {
  if (GENERIC_ERROR.test(text)) throw new Error(`the server responded: ${text.slice(0, 500)}`);
}

/** @throws Error if the server has logged an exception or has exited with an error. */
export function checkProcess({ child, log }: ServerProcess): void {
  const text = readFileSync(log, 'utf8');
  const [line] = LOGGED_EXCEPTION.exec(text) ?? [];
  if (line !== undefined) throw new Error(`the server has logged: ${line}`);
  if ((child.exitCode ?? 0) === 0 && child.signalCode === null) return;
  throw new Error(`the server has exited: ${text.slice(-2_000)}`);
}
