// The default TLS mode, every change of it, and what keeps it when the spec names none.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { TLS_MODES, type TlsMode } from '../../operator/api/cluster/tls.ts';
import { issuedAuthoritySecretName, ANNOTATIONS } from '../../operator/api/names.ts';
import { CLAIMS, PODS, SECRETS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { SimulationRandom } from '../simulation/random.ts';
import { budget } from '../support/budget.ts';
import { copiedDisk, RESTORED_CLUSTER as CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { TlsRun } from '../support/operator/tls-run.ts';

const BACKUP = { location: { s3: { url: 's3://backups' } } };

let run: TlsRun;

beforeEach(() => {
  run = new TlsRun();
});

afterEach(() => run[Symbol.asyncDispose]());

const specOf = (mode: TlsMode | undefined) => (mode === undefined ? {} : { tls: { mode } });
const status = () => run.kubernetes.cluster(0)?.status ?? {};
const podUids = () => run.pods().map(({ metadata }) => metadata.uid);

function expectMode(mode: TlsMode): void {
  const { url = '', uri = '' } = run.credentials();
  const claims = run.kubernetes.api.peekAll(CLAIMS);
  expect({
    members: run.modes(),
    status: status().tlsMode,
    claims: claims.map(({ metadata }) => metadata.annotations?.[ANNOTATIONS.tlsMode]),
    schemes: [url, uri].map((one) => one.split(':')[0]),
  }).toEqual({
    members: [mode],
    status: mode,
    claims: [mode, mode, mode],
    schemes: mode === 'Disable' ? ['atomicraft', 'redis'] : ['atomicrafts', 'rediss'],
  });
}

async function annotateClaim(ordinal: number, annotations: Record<string, string | null>) {
  const key = { ...CLUSTER, name: `data-c0-${String(ordinal)}` };
  await run.kubernetes.api.patch(CLAIMS, key, { body: { metadata: { annotations } } });
}

function removeAll(...types: readonly (typeof CLAIMS)[]): void {
  const { api } = run.kubernetes;
  for (const type of types)
    for (const { metadata } of api.peekAll(type)) api.remove(type, metadata);
}

describe('a new cluster without spec.tls', () => {
  it('records Require before it creates anything, and never has a plaintext member', async () => {
    const { api } = run.kubernetes;
    const seen = new Set<unknown>();
    run.kubernetes.beforeRequest = ({ verb, type }) => {
      if (['create', 'apply'].includes(verb) && type.kind !== 'Event') seen.add(status().tlsMode);
      for (const mode of run.modes()) seen.add(mode);
      return undefined;
    };
    await run.apply({});
    expectMode('Require');
    expect([...seen]).toEqual(['Require']);
    expect(api.peek(ATOMIC_CLUSTER, CLUSTER)).not.toHaveProperty('spec.tls');
    const before = podUids();
    await run.apply({ tls: {} });
    expect(podUids()).toEqual(before);
  });

  it.each([1, 2, 3, 4, 5, 6])(
    'gets TLS if the operator is killed after write %i',
    async (count) => {
      const { api } = run.kubernetes;
      run.isFatal = () => run.kills === 0 && api.writes.length >= count;
      await run.apply({ bootstrap: { restoreFrom: BACKUP } });
      expect(run.kills).toBe(1);
      expectMode('Require');
    },
  );

  it('gets TLS if it is restored from copies of plaintext volumes, and loses its status', async () => {
    run.copyVolumes('c0', [copiedDisk(0), copiedDisk(1), copiedDisk(2)]);
    for (const at of [0, 1, 2]) await annotateClaim(at, { [ANNOTATIONS.tlsMode]: 'Disable' });
    const spec = { bootstrap: { restoreFrom: { volumes: {} } } };
    const { api } = run.kubernetes;
    const isTaken = () =>
      api
        .peekAll(CLAIMS)
        .some(
          ({ metadata }) => metadata.annotations?.[ANNOTATIONS.clusterId] === status().clusterID,
        );
    run.isFatal = () => run.kills === 0 && isTaken();
    run.edit(spec);
    await run.until(() => run.kills === 1);
    await run.replaceOperator(undefined, () => {
      expect(api.peekAll(STATEFUL_SETS)).toEqual([]);
      api.put(ATOMIC_CLUSTER, { metadata: CLUSTER, ...run.kubernetes.cluster(0), status: {} });
    });
    await run.apply(spec);
    expectMode('Require');
  });

  it("gets TLS once a plaintext predecessor's volumes are deleted", async () => {
    await run.apply(specOf('Disable'));
    await run.delete();
    run.edit({});
    await run.untilStalled();
    expect([status().tlsMode, run.hasIssuedCa()]).toEqual([undefined, false]);
    removeAll(CLAIMS, SECRETS);
    for (const at of [0, 1, 2]) run.kubernetes.members.loseDisk(CLUSTER, at);
    await run.apply({});
    expectMode('Require');
  });

  it('gets TLS on an empty claim that was made by hand', async () => {
    const metadata = { ...CLUSTER, name: 'data-c0-0' };
    const claim = { metadata, spec: { volumeName: 'static' }, status: { phase: 'Bound' } };
    run.kubernetes.api.put(CLAIMS, claim, 'user');
    run.edit({});
    await run.until(() => run.pods().length > 0);
    expect(run.modes()).toEqual(['Require']);
  });

  it('warns that allowAnonymous then admits nobody', async () => {
    await run.apply({ allowAnonymous: true });
    expect(run.kubernetes.events('AnonymousWithTLS')).toHaveLength(1);
  });
});

describe.each(TLS_MODES)('a cluster in the mode %s', (from) => {
  beforeEach(() => run.apply(specOf(from)));

  const accepted = TLS_MODES.filter((to) => to !== from && `${from} ${to}` !== 'Require Disable');

  it.each(accepted)('changes to %s with a quorum throughout', async (to) => {
    run.edit(specOf(to));
    await run.until(() => {
      expect(run.kubernetes.condition('Available')?.status).toBe('True');
      return run.kubernetes.settled() === 1;
    });
    await run.pass(3);
    expectMode(to);
  });

  it('keeps its pods and its Secret without spec.tls, even after a lost status', async () => {
    const before = [podUids(), run.credentials()];
    await run.apply({});
    run.kubernetes.api.put(ATOMIC_CLUSTER, {
      metadata: CLUSTER,
      ...run.kubernetes.cluster(0),
      status: {},
    });
    await run.apply({});
    expectMode(from);
    expect([podUids(), run.credentials()]).toEqual(before);
  });

  it('keeps the mode through hibernation and an adoption', async () => {
    const before = run.credentials();
    run.edit({ hibernate: true });
    await run.until(() => run.pods().length === 0);
    await run.apply({});
    expectMode(from);
    await run.adopt(await run.delete());
    expectMode(from);
    expect(run.credentials()).toEqual(before);
  });

  it('keeps the mode after it has lost all its volumes and its StatefulSet', async () => {
    await run.apply({});
    removeAll(STATEFUL_SETS, PODS, CLAIMS);
    await run.pass(20);
    expect(status().tlsMode).toBe(from);
    expect(run.modes()).toEqual([from]);
  });
});

it('refuses Disable while a member requires TLS, and changes nothing', async () => {
  await run.apply({});
  const before = [podUids(), run.credentials()];
  run.edit(specOf('Disable'));
  await run.untilStalled();
  await run.pass(30);
  expect(run.kubernetes.condition('Stalled')?.message).toMatch(
    /^spec.tls.mode: .* set it to Prefer/,
  );
  expectMode('Require');
  expect([podUids(), run.credentials()]).toEqual(before);
  expect(run.kubernetes.cluster(0)?.status?.tlsValidUntil).toBeDefined();
});

describe('an adoption', () => {
  const mode = (value: string | null) => ({ [ANNOTATIONS.tlsMode]: value });

  it('follows the spec', async () => {
    await run.apply({});
    await run.adopt(await run.delete(), specOf('Disable'));
    expectMode('Disable');
  });

  it('uses TLS if the claims disagree', async () => {
    await run.apply(specOf('Disable'));
    const id = await run.delete();
    await annotateClaim(1, mode('Prefer'));
    await run.adopt(id);
    expectMode('Prefer');
  });

  it('ignores a quarantined claim', async () => {
    await run.apply(specOf('Disable'));
    const id = await run.delete();
    await annotateClaim(2, {
      ...mode('Require'),
      [ANNOTATIONS.quarantinedAt]: '2026-01-01T00:00:00Z',
    });
    await run.adopt(id);
    expect(run.modes()).toEqual(['Disable']);
  });

  it('trusts the record more than a CA from an earlier time', async () => {
    await run.apply(specOf('Prefer'));
    await run.apply(specOf('Disable'));
    await run.adopt(await run.delete());
    expect(run.hasIssuedCa()).toBe(true);
    expectMode('Disable');
  });

  async function deleteWithoutRecord(was: TlsMode): Promise<string> {
    await run.apply(specOf(was));
    const id = await run.delete();
    for (const at of [0, 1, 2]) await annotateClaim(at, mode(null));
    return id;
  }

  it('without a record infers Require from the CA', async () => {
    await run.adopt(await deleteWithoutRecord('Require'));
    expectMode('Require');
  });

  it.each(['Disable', 'Require'] as const)(
    'without a record or a CA starts no pod until the spec says %s',
    async (chosen) => {
      const id = await deleteWithoutRecord('Disable');
      run.edit({});
      await run.until(() => run.kubernetes.condition('Stalled')?.reason === 'ForeignDisks');
      const metadata = { annotations: { [ANNOTATIONS.adoptClusterId]: id } };
      await run.kubernetes.api.patch(ATOMIC_CLUSTER, CLUSTER, { body: { metadata } });
      await run.pass(30);
      expect(run.kubernetes.condition('Stalled')).toMatchObject({
        reason: 'ActionRequired',
        message: expect.stringContaining('set spec.tls.mode'),
      });
      expect([run.pods(), status().tlsMode, run.hasIssuedCa()]).toEqual([[], undefined, false]);
      await run.apply(specOf(chosen));
      expectMode(chosen);
    },
  );
});

it('restores a deleted CA within 20 seconds, whenever it was last read', async () => {
  await run.apply({});
  const name = issuedAuthoritySecretName(CLUSTER.name);
  const before = run.kubernetes.secret(name);
  for (let deletion = 0; deletion < 3; deletion++) {
    run.kubernetes.api.remove(SECRETS, { ...CLUSTER, name });
    await run.pass(20);
    expect(run.kubernetes.secret(name)).toEqual(before);
  }
});

const seeds = Array.from({ length: budget({ short: 6, long: 100 }) }, (_, index) => index + 1);

it.each(seeds)('hasty changes and crashes never split the members with seed %i', async (seed) => {
  const random = new SimulationRandom(seed);
  const pickMode = () => random.pick([undefined, ...TLS_MODES]);
  const trace: unknown[] = [];
  await run.apply(specOf(pickMode()));
  for (let change = 0; change < 12; change++) {
    const spec = { ...specOf(pickMode()), hibernate: random.fraction() < 0.15 };
    trace.push(spec);
    run.edit(spec);
    if (random.fraction() < 0.3) run.killAfter = run.kubernetes.api.requests.length + 5;
    for (let left = random.pick([1, 3, 8, 15, 40]) ?? 0; left > 0; left--) {
      await run.step();
      const isSplit = run.modes().includes('Require') && run.modes().includes('Disable');
      expect({ isSplit, trace }).toEqual({ isSplit: false, trace });
    }
  }
  await run.apply({});
  const [mode = 'Require'] = run.modes();
  expectMode(mode);
  await run.adopt(await run.delete());
  expectMode(mode);
});
