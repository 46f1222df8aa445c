// Runs `npm run deploy -- --local` as its guide describes. The tests depend on their order, and
// replace the local Kubernetes cluster if one is running.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CONTROL_PLANE_NAMESPACE } from '../../scripts/local-kubernetes/addresses.ts';
import { runClient } from '../../scripts/local-kubernetes/clients.ts';
import { hasRunningDaemons } from '../../scripts/local-kubernetes/daemon.ts';
import { RUN_FOLDER } from '../../scripts/local-kubernetes/paths.ts';
import { stopTestCluster } from '../../scripts/local-kubernetes/test-cluster.ts';
import { codeBlock, readmeSteps, shell } from '../support/documents/readme-commands.ts';

const DEPLOY = 'npm run deploy -- --local';
const NETWORK = `/run/netns/${CONTROL_PLANE_NAMESPACE}`;
const KUBECONFIG_TEXT = 'not a valid kubeconfig: [';

const folder = mkdtempSync(join(tmpdir(), 'local-deploy-'));
/** Settings for another cluster, which would make the commands fail if they were used. */
const userEnv = {
  KUBECONFIG: join(folder, 'config'),
  KUBECACHEDIR: join(folder, 'cache'),
  HELM_KUBECONTEXT: 'production',
};

const kubectl = (...args: readonly string[]): Promise<string> => runClient('kubectl', args);

async function voters(): Promise<number> {
  await kubectl('wait', 'ac/counters', '--for=condition=Ready', '--timeout=5m');
  return Number(await kubectl('get', 'ac/counters', '-o=jsonpath={.status.readyReplicas}'));
}

beforeAll(async () => {
  writeFileSync(userEnv.KUBECONFIG, KUBECONFIG_TEXT);
  await stopTestCluster();
});

afterAll(async () => {
  await stopTestCluster();
  rmSync(folder, { recursive: true });
});

it('leaves nothing behind after Ctrl-C', async () => {
  const args = ['scripts/deploy.ts', '--local'];
  const child = spawn(process.execPath, args, {
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  child.stdout.on('data', (chunk: Buffer) => {
    if (child.pid !== undefined && chunk.includes('starting 3 nodes'))
      process.kill(-child.pid, 'SIGINT');
  });
  expect(await once(child, 'close')).toEqual([130, null]);
  expect([NETWORK, RUN_FOLDER].filter(existsSync)).toEqual([]);
});

it("counts and scales with the README's commands, despite the state that a reboot left", async () => {
  mkdirSync(join(RUN_FOLDER, 'pids'), { recursive: true });
  for (const name of ['programs', 'started']) writeFileSync(join(RUN_FOLDER, name), '');
  // If a reused process ID were taken for a daemon, this test would be killed.
  writeFileSync(join(RUN_FOLDER, 'pids/etcd'), String(process.pid));

  const guide = codeBlock(DEPLOY);
  const defineKubectl = /^kubectl\(\).*/m.exec(guide)?.[0] ?? 'false';
  await shell(DEPLOY, userEnv);
  for (const { command, output } of ['exec counters-0 -- atomic add', '$ kubectl scale'].flatMap(
    readmeSteps,
  )) {
    expect(await shell(`${defineKubectl}\n${command}`, userEnv)).toMatch(output);
  }
  expect(await voters()).toBe(3);
});

it('keeps the data when it runs again, and updates the servers to the current image', async () => {
  const version = (): Promise<string> =>
    kubectl('get', 'ac/counters', '-o=jsonpath={.status.version}');
  const deployed = await version();
  await kubectl('patch', 'ac/counters', '--type=merge', '--patch={"spec":{"version":"test"}}');
  await kubectl('wait', 'ac/counters', '--for=jsonpath={.status.version}=test', '--timeout=5m');

  const printed = await shell(DEPLOY, userEnv);
  expect(await version()).toBe(deployed);

  const commands = printed.match(/^ {2}npm .*/gm) ?? [];
  const output = await shell(commands.join('\n'), userEnv);
  expect(output).toMatch(/^3\n3\n[^]*\ncounters +5 +5 /);
  // The last printed command stops the cluster.
  expect(hasRunningDaemons()).toBe(false);
  expect(existsSync(NETWORK)).toBe(false);
});

it("has not changed the user's kubeconfig or cache", () => {
  expect(readdirSync(folder)).toEqual(['config']);
  expect(readFileSync(userEnv.KUBECONFIG, 'utf8')).toBe(KUBECONFIG_TEXT);
});
