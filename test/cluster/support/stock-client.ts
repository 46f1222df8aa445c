import { expect } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { bundle } from '../../../scripts/bundle-programs.ts';
import { program, runInCluster } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { LOAD_POD } from './load.ts';

const BUNDLE = resolve(import.meta.dirname, '../../../.cache/stock-client.mjs');
const PROGRAM_IN_POD = '/tmp/stock-client.mjs';

type Report = { readonly calls: number; readonly errors: readonly string[] };

/**
 * Runs `disturb` while a stock gRPC client in the load pod adds to a counter through a Service.
 * Fails if a call fails, or if the counter differs from the number of calls.
 */
export async function whileStockClientAdds(
  cluster: ClusterUnderTest,
  { service, connections }: { readonly service: string; readonly connections: number },
  disturb: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const { name, namespace } = cluster;
  const counter = `through-${service}`;
  const stopFile = `/tmp/${counter}.stop`;
  const exec = (...command: readonly string[]) =>
    cluster.kubectl('exec', LOAD_POD, '--', ...command);
  const value = async (): Promise<number> =>
    Number(
      await cluster.operation(LOAD_POD, 'get', counter, `--conf=${name}.${namespace}.svc:8100`),
    );
  const additionsContinue = async (): Promise<void> => {
    const before = await value();
    await cluster.eventually(`the client adds through ${service}`, async () => {
      return (await Promise.race([value(), output.then(() => Infinity)])) > before + connections;
    });
  };

  await copyProgram(cluster);
  const address = `${service}.${namespace}.svc:8100`;
  const output = exec('node', PROGRAM_IN_POD, address, counter, String(connections), stopFile);
  // The failure is reported where `output` is awaited.
  output.catch(() => undefined);
  try {
    await additionsContinue();
    await disturb();
    await additionsContinue();
  } finally {
    await exec('sh', '-c', `: >${stopFile}`);
    const { errors } = JSON.parse(await output) as Report;
    expect(errors).toEqual([]);
  }
  expect(await value()).toBe((JSON.parse(await output) as Report).calls);
}

async function copyProgram({ namespace }: ClusterUnderTest): Promise<void> {
  const entryPoints = [join(import.meta.dirname, 'stock-client-main.ts')];
  await bundle({ entryPoints, outfile: BUNDLE, format: 'esm' });
  const exec = [program('kubectl'), '-n', namespace, 'exec', '-i', LOAD_POD, '--'];
  await runInCluster([...exec, 'sh', '-c', `cat >${PROGRAM_IN_POD}`], readFileSync(BUNDLE, 'utf8'));
}
