// Part 2 of the tutorial. The test cluster replaces kind, and buildah replaces Docker. Every other
// command runs as it is written.
import { expect } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { temporaryFolder } from '../../../scripts/deploy/temporary-folder.ts';
import { clientCommand, isolatedEnvironment } from '../../../scripts/local-kubernetes/clients.ts';
import { importProductImage } from '../../../scripts/local-kubernetes/image-import.ts';
import { launchChromium } from '../../support/chromium.ts';
import { shell } from '../../support/documents/readme-commands.ts';
import { buyInBrowser, openTerminal, tutorialSteps } from '../../support/documents/tutorial.ts';
import { chromiumPath, requires } from '../../support/requires.ts';
import { withClusterAccess } from '../support/cluster-access.ts';
import { buildDockerfile, loadIntoNodes } from '../support/dockerfile-image.ts';
import { helm } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, defaultsOnlyLimitRange, kubectl } from '../support/kubectl.ts';
import { loadStoreImages } from '../support/store-images.ts';

const SHOP = 'http://127.0.0.1:3000/';
const SYSTEM = 'atomicraft-system';

const REPLACEMENTS: Readonly<Record<string, () => Promise<void>>> = {
  'kind create cluster --name shop': async () => {
    await emptyCluster();
    await apply(defaultsOnlyLimitRange('default'));
  },
  // This Dockerfile has a test of its own.
  'docker build -f deploy/Dockerfile -t atomicraft:tutorial .': () =>
    importProductImage('docker.io/library/atomicraft:tutorial', new AbortController().signal),
  'docker build -t shop:tutorial examples/shop': async () => {
    using image = await buildDockerfile({ context: 'examples/shop', file: 'Dockerfile' });
    await loadIntoNodes(await image.save('docker.io/library/shop:tutorial'));
  },
  'kind load docker-image --name shop atomicraft:tutorial shop:tutorial': loadStoreImages,
  'kind delete cluster --name shop': emptyCluster,
};

/** What the reader does in the browser after the command that contains the key. */
const VISITS: Readonly<Record<string, (page: Page) => Promise<void>>> = {
  'port-forward': async (page) => {
    expect(await buyInBrowser(page, 'teapot')).toBe('Thank you, ada. Your teapot is order 1.');
  },
  'recover reopen': async (page) => {
    expect(await page.getByText('Closed for a recount').count()).toBe(3);
  },
  'main.ts recount': async (page) => {
    expect(await buyInBrowser(page, 'postcard')).toMatch(/Your postcard is order \d{7}\./);
  },
};

const it = requires('expendableNodes', 'chromium', 'weed', 'micromamba');

it('the shop runs on Kubernetes as the tutorial shows', async () => {
  using bin = temporaryFolder();
  writeWrappers(bin.path);
  const env = { ...isolatedEnvironment(), PATH: `${bin.path}:${process.env['PATH'] ?? ''}` };
  await using resources = new AsyncDisposableStack();
  resources.defer(emptyCluster);
  const page = await resources.use(await launchChromium(join(bin.path, 'chromium'))).newPage();
  const visited = [];
  const purchases = [];
  let printed = '';
  for (const step of tutorialSteps(2)) {
    const command = step.command.replace('HASH', /\w*$/.exec(printed.trim())?.[0] ?? '');
    const replacement = REPLACEMENTS[command];
    if (replacement !== undefined) await replacement();
    else if (command.includes('port-forward')) resources.use(await openTerminal(step, env));
    else if (command.startsWith('export PATH'))
      env.PATH = await shell(`${command}; printf %s "$PATH"`, env);
    else {
      printed = await shell(command, env);
      expect(printed).toMatch(step.output);
      if (command.startsWith('kubectl logs load')) purchases.push(Number(/\d+/.exec(printed)));
    }
    for (const [key, visit] of Object.entries(VISITS).filter(([text]) => command.includes(text))) {
      await page.goto(SHOP);
      await visit(page);
      visited.push(key);
    }
  }
  expect(visited).toEqual(Object.keys(VISITS));
  // Customers that hang would also report no failure.
  const [afterFailover = 0, afterScaling = 0] = purchases;
  expect(afterScaling).toBeGreaterThan(afterFailover);
});

/** Writes programs that run in the network of the test cluster. */
function writeWrappers(folder: string): void {
  const commands = {
    kubectl: clientCommand('kubectl', []),
    helm: clientCommand('helm', []),
    chromium: withClusterAccess([chromiumPath() ?? '']).command,
  };
  for (const [name, command] of Object.entries(commands)) {
    writeFileSync(join(folder, name), `#!/bin/sh\nexec ${command.join(' ')} "$@"\n`, {
      mode: 0o755,
    });
  }
}

async function emptyCluster(): Promise<void> {
  const remove = (...args: string[]) => kubectl('delete', '--ignore-not-found', ...args);
  await remove(
    ...['load', 'shop', 'stores'].map((name) => `-f=examples/shop/kubernetes/${name}.yaml`),
  );
  // Helm does not adopt the CRDs that other tests have applied.
  await deleteCrds();
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await remove('namespace', SYSTEM);
  await remove('pvc,limitrange', '--all', '--namespace=default');
}
