// Runs the guides' commands for the AWS CLI against a local S3 server.
import { expect } from '@jest/globals';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { installed, startMinio } from '../support/backup/other-stores.ts';
import { ReaderMachine } from '../support/documents/reader-machine.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { requires } from '../support/requires.ts';

const it = requires('linux', 'micromamba');

async function machineWithAws(resources: AsyncDisposableStack): Promise<ReaderMachine> {
  const variables = {
    ...(await startMinio(resources)),
    AWS_EC2_METADATA_DISABLED: 'true',
    ATOMIC_CONF: '127.0.0.1:8300',
    ATOMIC_OWNER: 'shop/counters',
  };
  const machine = resources.use(new ReaderMachine(variables));
  symlinkSync(await installed('awscli=2.36.47', 'aws'), join(machine.folder, 'bin/aws'));
  return machine;
}

it('the store accepts the lifecycle rule, which expires no current object', async () => {
  await using resources = new AsyncDisposableStack();
  const machine = await machineWithAws(resources);
  const api = async (command: string): Promise<unknown> =>
    JSON.parse(await machine.run(`aws s3api ${command} --bucket backups`));
  await machine.run(codeBlock('put-bucket-lifecycle-configuration'));
  expect(await api('get-bucket-lifecycle-configuration')).toMatchObject({
    Rules: [{ Status: 'Enabled', NoncurrentVersionExpiration: { NoncurrentDays: 7 } }],
  });
  expect(await api('put-object --key counters/backup')).not.toHaveProperty('Expiration');
});

it('a sequence repeats no number after its ranges have moved to another bucket', async () => {
  await using resources = new AsyncDisposableStack();
  const machine = await machineWithAws(resources);
  await machine.run('aws s3 mb s3://old; aws s3 mb s3://next');
  const firstOrder = async (destination: string): Promise<string> => {
    await using _server = await machine.serve(`rm -rf data\n${codeBlock("--sequences='")}`);
    await machine.run(`atomic admin take_ranges --into=${destination}`);
    return await machine.run('atomic add orders');
  };
  expect(await firstOrder('s3://old/prod')).toBe('1\n');
  await machine.run(codeBlock('retire_destination'));
  // The reader's machine takes /new/ for a folder.
  await machine.run(codeBlock('aws s3 sync').replace('s3://new', 's3://next'));
  expect(await firstOrder('s3://next/prod')).toBe('1000001\n');
});
