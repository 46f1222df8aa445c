// The production checklist, and the manual's samples for sequences, restores and recoveries from a
// backup. The tests share one cluster, and depend on their order.
import { afterAll, expect } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { it, plugin, setUpBackupTests, storage } from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { copyClaim, copyVolume } from '../support/disks.ts';
import { apply, kubectl } from '../support/kubectl.ts';
import { ManualReader, sample, specIn } from '../support/manual-reader.ts';
import { RecoveriesUnderTest } from '../support/recoveries-under-test.ts';
import { S3Gateway } from '../support/s3-gateway.ts';

type Manifest = { readonly spec: object };

const NAME = 'counters';
const EXAMPLE = parse(readFileSync('deploy/examples/production.yaml', 'utf8')) as Manifest;
/** One member, for which the test cluster has room. */
const SMALL = {
  replicas: 1,
  pod: { resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '2Gi' } } },
};

const reader = new ManualReader('prod');
const backups = new BackupsUnderTest(reader);
const resources = new AsyncDisposableStack();
let endpoint = '';
let restoreOldVolume: () => Promise<void>;

const inShop = (cluster: ClusterUnderTest, ...args: readonly string[]) =>
  cluster.operation(`${cluster.name}-0`, ...args, '--keyspace=shop');
const everyFiveMinutes = () => specIn('# as in a CronJob', { 'https://s3.example.com': endpoint });

/** Creates a namespace with the Secret for S3. */
async function prepareNamespace(namespace: string): Promise<void> {
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = storage().server.credentials;
  await reader.follow('generic s3-credentials', {
    prod: namespace,
    'ID=...': `ID=${AWS_ACCESS_KEY_ID}`,
    'KEY=...': `KEY=${AWS_SECRET_ACCESS_KEY}`,
  });
}

function writeManifest(fields: object): void {
  reader.write('production.yaml', { ...EXAMPLE, spec: { ...EXAMPLE.spec, ...SMALL, ...fields } });
}

async function loseNamespace(): Promise<void> {
  await kubectl('delete', 'namespace', reader.namespace);
  await prepareNamespace(reader.namespace);
}

afterAll(async () => {
  await resources.disposeAsync();
  await kubectl('delete', 'namespace', 'prod', 'staging', 'copied', '--ignore-not-found');
});

setUpBackupTests(async () => {
  // The checklist's Secret has no CA, so this gateway has no TLS.
  ({ endpoint } = resources.use(await S3Gateway.start(storage().server.port)));
  await prepareNamespace('prod');
  const nightly = specIn('timeZone: UTC', {
    '# for a store other': `\n        endpoint: ${endpoint} #`,
  });
  writeManifest({ ...nightly, sequences: undefined });
  await reader.follow('apply -n prod -f production.yaml');
  await inShop(reader, 'add', 'visits', '400');
});

it('takes a first backup, and follows each schedule', async () => {
  await reader.isBackedUp();
  const next = async () => (await reader.status()).backup?.nextScheduleTime ?? '';
  expect(await next()).toContain('T02:00:00');
  await reader.patch(everyFiveMinutes());
  await reader.ready(1);
  expect(Date.parse(await next())).toBeLessThanOrEqual(Date.now() + 5 * 60_000);
});

it('protects an existing counter and the fencing numbers with sequences', async () => {
  await inShop(reader, 'add', 'orders', '7');
  expect(await reader.follow('-- atomic list --keyspace=shop')).toMatch(/orders\s+7/);
  const rules = ['spec:\n  sequences:', "prefix: 'fence:'"].flatMap(
    (text) => specIn(text)['sequences'],
  );
  await reader.patch({ sequences: rules });
  await reader.follow('condition=SequencesReady', {}, 'docs/guides/sequences.md');
  expect(await inShop(reader, 'add', 'orders')).toBe('8');
  const listing = await reader.follow('-- atomic admin list_sequences');
  expect(listing).toMatch(/^shop +orders +open +1000000 +8 /m);
  expect(listing).toMatch(/^shop +fence: +open /m);
});

it('accepts another destination only after the confirmation', async () => {
  const patch = JSON.stringify({
    spec: { backup: { destination: { s3: { url: 's3://new/prod' } } } },
  });
  const move = () =>
    reader.kubectl('patch', 'ac/counters', '--type=merge', '-p', patch, '--dry-run=server');
  await expect(move()).rejects.toThrow('leave-destination');
  await reader.follow('leave-destination', {
    's3://old/prod': (await reader.status()).sequences?.destination ?? '',
  });
  expect(await move()).toContain('patched');
});

it('restores a copy in another namespace', async () => {
  await plugin(reader, 'backup', NAME);
  await prepareNamespace('staging');
  const manifest = parse(
    sample('namespace: staging', { 'https://s3.example.com': endpoint }),
  ) as Manifest;
  await apply({ ...manifest, spec: { ...manifest.spec, replicas: 1 } });
  const copy = new ClusterUnderTest('staging', 'copy');
  await copy.ready(1);
  expect(await inShop(copy, 'get', 'visits')).toBe('400');
  await kubectl('delete', 'namespace', 'staging', '--wait=false');
});

it('restores a copied volume, and then its claim under another name', async () => {
  const [copied, renamed] = [
    new ClusterUnderTest('copied'),
    new ClusterUnderTest('copied', 'renamed'),
  ];
  await kubectl('create', 'namespace', 'copied');
  await copyClaim(reader, 0, 'copied');
  await copied.apply({ replicas: 1, ...specIn('volumes: {}') });
  await copied.ready(1);
  expect(await inShop(copied, 'add', 'visits')).toBe('401');
  await plugin(copied, 'hibernate', NAME);
  await renamed.apply({ replicas: 1, ...specIn('allowStale: true') });
  await renamed.ready(1);
  expect(await inShop(renamed, 'get', 'visits')).toBe('401');
  await kubectl('delete', 'namespace', 'copied', '--wait=false');
});

it('rebuilds the namespace with Helm, and raises a counter', async () => {
  await loseNamespace();
  const policy = specIn('RestoreIfPresent', {}, 'docs/guides/backup.md')['bootstrap'];
  const raises = specIn('raises: [{')['bootstrap'];
  writeManifest({ ...everyFiveMinutes(), bootstrap: Object.assign({}, policy, raises) });
  await reader.follow('>values.json');
  expect(await inShop(reader, 'get', 'visits')).toBe('1400');
  const validate = sample('--skip-tests', { ' -f ': ' -n prod -f ' });
  expect(await reader.type(validate)).toContain('counters serverside-applied (server dry run)');
});

it('plans a recovery from a manifest', async () => {
  await reader.isBackedUp();
  await apply(
    parse(
      sample('name: counters-back', { 'counters-back': 'counters-back, namespace: prod' }),
    ) as object,
  );
  const plan = await new RecoveriesUnderTest(reader).waitForPlan('counters-back');
  expect(plan.survivors).toEqual(['counters-0']);
  await plugin(reader, 'recover', 'abort', NAME);
});

it('goes back to a backup', async () => {
  await backups.take('correct');
  await inShop(reader, 'set', 'visits', '5');
  restoreOldVolume = await copyVolume(reader, 0);
  expect(await reader.follow('--sort-by=.metadata.creationTimestamp')).toMatch(
    /^correct .*Complete/m,
  );
  const plan = await reader.follow('--from-backup BACKUP', { NAME, BACKUP: 'correct' });
  await reader.follow('approve NAME', { NAME, HASH: /--plan (\w+)/.exec(plan)?.[1] ?? '' });
  const key = { POD: 'counters-0', 'KEY   # with users, add': 'visits', KEYSPACE: 'shop' };
  expect(await reader.follow('atomic get KEY', key)).toBe('1400');
  await reader.follow('reopen NAME', {
    NAME,
    '# or add': '',
    'KEYSPACE/PREFIX=AMOUNT, such as': '',
  });
  await reader.follow('ac/NAME --for=condition=SequencesReady', { NAME });
  expect(await inShop(reader, 'get', 'visits')).toBe('1001400');
  expect(Number(await inShop(reader, 'add', 'orders'))).toBeGreaterThan(1_000_000);
});

it('returns to the old lineage when only its disk is left', async () => {
  await restoreOldVolume();
  await reader.eventually('the cluster is not ready', async () => {
    return (await reader.condition('Ready')).startsWith('False');
  });
  await reader.follow('/status/lineage', { NAME });
  await reader.conditionIs('Available', 'True/Leader');
  expect(await inShop(reader, 'get', 'visits')).toBe('5');
});

it('starts empty if it is told to ignore the backups', async () => {
  await loseNamespace();
  writeManifest({ ...everyFiveMinutes(), bootstrap: undefined });
  await reader.type('kubectl apply -f production.yaml');
  await reader.conditionIs('Stalled', 'True/DestinationCheckFailed');
  await reader.follow('ignoreBackupsFor');
  await reader.ready(1);
  expect(await inShop(reader, 'add', 'visits')).toBe('1');
});
