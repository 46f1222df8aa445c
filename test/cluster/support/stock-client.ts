import { expect } from '@jest/globals';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeAddress } from '../../../scripts/local-kubernetes/addresses.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { inNamespace } from '../../../scripts/local-kubernetes/network.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { LOAD_POD } from './load.ts';

const PROGRAM = join(import.meta.dirname, 'stock-client-main.ts');

type Report = { readonly calls: number; readonly errors: readonly string[] };

/**
 * Runs `disturb` while a stock gRPC client on a node adds to a counter through a Service.
 * Fails if a call fails, or if the counter differs from the number of calls.
 */
export async function whileStockClientAdds(
  cluster: ClusterUnderTest,
  { service, connections }: { readonly service: string; readonly connections: number },
  disturb: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const { name, namespace } = cluster;
  const counter = `through-${service}`;
  const folder = mkdtempSync(join(tmpdir(), 'atomicraft-'));
  const stopFile = join(folder, 'stop');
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

  const ip = await cluster.kubectl('get', `service/${service}`, '-o=jsonpath={.spec.clusterIP}');
  const client = [process.execPath, PROGRAM, `${ip}:8100`, counter, String(connections), stopFile];
  // A Service's address is reachable from the network namespace of a node, through kube-proxy.
  const [program = '', ...args] = inNamespace(nodeAddress(1).namespace, client);
  const output = run(program, args).finally(() => {
    rmSync(folder, { recursive: true });
  });
  // The failure is reported where `output` is awaited.
  output.catch(() => undefined);
  try {
    await additionsContinue();
    await disturb();
    await additionsContinue();
  } finally {
    if (existsSync(folder)) writeFileSync(stopFile, '');
    const { errors } = JSON.parse(await output) as Report;
    expect(errors).toEqual([]);
  }
  expect(await value()).toBe((JSON.parse(await output) as Report).calls);
}
