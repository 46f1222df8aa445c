// Runs the guides' commands that need the tools of other languages.
import { expect } from '@jest/globals';
import { dirname } from 'node:path';
import { ReaderMachine } from '../support/documents/reader-machine.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { openTerminal } from '../support/documents/tutorial.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { requires } from '../support/requires.ts';
import { gatewayInterpreter } from './programs.ts';

requires('grpcurl', 'openssl')('grpcurl logs in as a user', async () => {
  await using machine = new ReaderMachine();
  await machine.run(codeBlock('cat >users.json'));
  await machine.serve(codeBlock('--users-file=users.json'));
  const call = `export PASSWORD=$(cat shop.password)\n${codeBlock('-expand-headers')}`;
  expect(JSON.parse(await machine.run(call))).toMatchObject({ value: '1' });
});

requires('python3')('the gateway streams an answer, and reports its tokens', async () => {
  const bin = dirname(await gatewayInterpreter());
  await using machine = new ReaderMachine();
  await machine.serve(
    'atomic-server --peer=127.0.0.1:8300 --conf=127.0.0.1:8300 --initial-state=new',
  );
  const address = `127.0.0.1:${leasePort()}`;
  const start = machine
    .local(codeBlock('gunicorn main:app'))
    .replace(/^pip install.*/, `cd examples/gateway; PATH=${bin}:$PATH`)
    .replace(/,127.*/, '')
    .replace('gunicorn', `$& --bind=${address} --no-control-socket`);
  const started = /(Application startup complete[^]*){4}/;
  const env = { PYTHONDONTWRITEBYTECODE: '1' };
  await using _gateway = await openTerminal({ command: start, output: started }, env);
  const calls = codeBlock('/complete').replaceAll('127.0.0.1:8000', address);
  expect(await machine.run(calls)).toMatch(/^HTTP\S+ 200 [^]*three\s+\{"ada":3\}$/);
});
