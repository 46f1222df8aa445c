// The examples next to a real Valkey.
import { expect } from '@jest/globals';
import { leasePort } from '../../support/network/port-lease.ts';
import { runRecipe } from '../../support/documents/recipes.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';
import { ReferenceServer } from '../../support/resp/reference-server.ts';
import { djangoInterpreter } from '../programs.ts';

const VALKEY_PORT = leasePort();
const VALKEY_URL = `redis://127.0.0.1:${VALKEY_PORT}`;

function runExample(name: string, url: string): Promise<string> {
  return runRecipe(['env', `REDIS_URL=${url}`, process.execPath, `examples/${name}/main.ts`], '');
}

requires('valkey', 'python3')('no example writes to another server', async () => {
  await using valkey = await ReferenceServer.start('valkey', VALKEY_PORT);
  using client = await RawClient.connect(valkey.port);
  const message = 'is not an Atomicraft server';
  await expect(runExample('redis', VALKEY_URL)).rejects.toThrow(message);
  await expect(runExample('rate-limit', VALKEY_URL)).rejects.toThrow(message);
  const django = [await djangoInterpreter(), 'examples/django/main.py'];
  const running = runRecipe(['env', `REDIS_URL=${VALKEY_URL}`, ...django], '');
  await expect(running).rejects.toThrow(message);
  expect(await client.call('DBSIZE')).toBe(':0\r\n');
});
