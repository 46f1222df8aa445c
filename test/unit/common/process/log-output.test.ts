import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BUFFERED_BYTES_MAX, LogOutput } from '../../../../common/process/log-output.ts';
import { systemErrorCode } from '../../../../common/model/error.ts';
import { until } from '../../../../scripts/until.ts';

let pipe: string;
let reader: number;
let writer: number;

const openReader = (): number => openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);

beforeEach(() => {
  pipe = join(mkdtempSync(join(tmpdir(), 'atomicraft-')), 'pipe');
  execFileSync('mkfifo', [pipe]);
  reader = openReader();
  writer = openSync(pipe, constants.O_WRONLY | constants.O_NONBLOCK);
});

afterEach(() => {
  closeSync(reader);
  closeSync(writer);
  rmSync(join(pipe, '..'), { recursive: true });
});

function available(): string {
  const bytes = Buffer.alloc(BUFFERED_BYTES_MAX);
  try {
    return bytes.toString('utf8', 0, readSync(reader, bytes));
  } catch (error) {
    if (systemErrorCode(error) === 'EAGAIN') return '';
    throw error;
  }
}

it('buffers a bounded amount for a reader that does not read, and delivers whole lines in order', async () => {
  const output = new LogOutput(writer);
  const lines = Array.from({ length: 300 }, (_, at) => String(at).padEnd(10_000, '.'));
  for (const line of lines) output.write(line);
  expect(output.failure).toContain('does not keep up');
  expect(output.droppedLines).toBeGreaterThan(50);
  let received = '';
  await until(() => {
    received += available();
    return output.failure === undefined;
  }, 'the buffered lines are written');
  received += available();
  expect(received.trimEnd().split('\n')).toEqual(lines.slice(0, -output.droppedLines));
});

it('drops lines while the pipe has no reader, and resumes for the next one', () => {
  const output = new LogOutput(writer);
  closeSync(reader);
  output.write('first');
  output.write('second');
  expect(output.failure).toContain('EPIPE');
  reader = openReader();
  output.write('third');
  expect([available(), output.droppedLines, output.failure]).toEqual(['third\n', 2, undefined]);
});
