// Runs the Java example as its guide does. test/languages/java-example.test.ts tests its behavior.
import { expect } from '@jest/globals';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { ReaderMachine } from '../support/documents/reader-machine.ts';
import { codeBlock, shell } from '../support/documents/readme-commands.ts';
import { requires } from '../support/requires.ts';

requires('java')('Maven runs the Java example', async () => {
  await using machine = new ReaderMachine();
  for (const path of ['proto', 'examples/java'])
    cpSync(path, join(machine.folder, path), { recursive: true });
  await machine.serve(
    'atomic-server --peer=127.0.0.1:8300 --conf=127.0.0.1:8300 --initial-state=new',
  );
  const lines = machine.local(codeBlock('$ mvn')).trimEnd().split('\n');
  const commands = lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2));
  const output = await shell([`cd ${machine.folder}`, ...commands].join('\n'));
  expect(output.trimEnd()).toBe(lines.slice(commands.length).join('\n'));
});
