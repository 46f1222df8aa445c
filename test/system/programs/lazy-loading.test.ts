import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BODY_FILE } from '../../../scripts/bundle-programs.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { HealthClient } from '../../support/network/health-client.ts';
import { programFile } from '../../support/processes/programs.ts';

/** Parts of the paths or function names of code that only some servers need. */
const LAZY = [
  '@grpc/reflection/',
  'proto-loader/',
  'protobufjs/',
  'node_modules/yaml/',
  'LuaMachine',
];

const cluster = new ClusterProcess({
  size: 1,
  resp: true,
  nodeFlags: ['--import=./test/support/preloads/report-loaded-code.ts'],
});

beforeAll(() => cluster.start());
afterAll(() => cluster.stop());

it('counts and serves probes without loading reflection, the proto loader, YAML or Lua', async () => {
  const server = cluster.server(0);
  using health = new HealthClient(cluster.conf);
  await cluster.until('it is healthy', async () => (await health.check('')) === 'SERVING');
  const added = await cluster.atomic('add', 'a', `--conf=${cluster.conf}`, '--timeout_ms=60000');
  expect(added.code).toBe(0);
  await cluster.http(server, '/metrics');

  server.child.kill('SIGUSR2');
  let loaded = '';
  await cluster.until('it reports its code', () => {
    loaded = /^loaded: .*\]$/m.exec(readFileSync(server.log, 'utf8'))?.[0] ?? '';
    return Promise.resolve(loaded !== '');
  });
  // The report does name bundled packages and classes.
  expect(['node_modules/winston/', 'RespPort'].filter((name) => !loaded.includes(name))).toEqual(
    [],
  );
  expect(LAZY.filter((name) => loaded.includes(name))).toEqual([]);
});

it("leaves zod's translations out of the server's bundle", () => {
  const file = join(programFile('server/main.ts'), '..', BODY_FILE);
  const bundle = readFileSync(file, 'utf8').replaceAll('\\\n', '');
  // English and French.
  const messages = ['Invalid input', String.raw`Entr\xE9e invalide`];
  expect(messages.map((message) => bundle.includes(message))).toEqual([true, false]);
});
