import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { program, withClusterAccess } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';

/** A running `kubectl port-forward`. Programs started by `runInCluster` can reach `address`. */
export type PortForward = AsyncDisposable & { readonly address: string };

/** Forwards a free local port to the gRPC port of a pod. */
export async function forwardPort(cluster: ClusterUnderTest, pod: string): Promise<PortForward> {
  const flags = [`--namespace=${cluster.namespace}`, '--address=127.0.0.1'];
  const kubectl = [program('kubectl'), 'port-forward', ...flags, `pod/${pod}`, ':8100'];
  const { command, env } = withClusterAccess(kubectl);
  const [first = '', ...args] = command;
  const child = spawn(first, args, { env: { ...process.env, ...env } });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  }
  const address = () => /Forwarding from (\S+) ->/.exec(output)?.[1];
  await cluster.eventually(`a port of ${pod} is forwarded`, () => {
    if (child.exitCode !== null) throw new Error(`kubectl port-forward has exited: ${output}`);
    return Promise.resolve(address() !== undefined);
  });
  return {
    address: address() ?? '',
    async [Symbol.asyncDispose]() {
      child.kill();
      await closed;
    },
  };
}
