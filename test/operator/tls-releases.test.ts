// Clusters of 0.7.0, whose default was plaintext, under this operator, and the way back.
import { beforeAll, describe, expect, it } from '@jest/globals';
import { TLS_MODES } from '../../operator/api/cluster/tls.ts';
import { CLAIMS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import type { RunningOperator } from '../support/operator/running-operator.ts';
import { TlsRun } from '../support/operator/tls-run.ts';
import { releasedOperator } from '../support/releases/released-operator.ts';
import { releaseOf } from '../support/releases/releases.ts';

/** Each mode as 0.7.0 writes it. */
const FORMS = { Require: { tls: {} }, Prefer: { tls: { mode: 'Prefer' } }, Disable: {} } as const;

let released: typeof RunningOperator;
beforeAll(async () => {
  released = await releasedOperator(releaseOf('0.7.0'));
});

const podUids = (run: TlsRun) => run.pods().map(({ metadata }) => metadata.uid);
const modeIn = (run: TlsRun) => run.kubernetes.cluster(0)?.status?.tlsMode;

describe.each(TLS_MODES)('the mode %s', (mode) => {
  it('of 0.7.0 outlasts the upgrade, which restarts no member and changes no URL', async () => {
    await using run = new TlsRun(released);
    await run.apply(FORMS[mode]);
    const [pods, secret] = [podUids(run), run.credentials()];
    await run.replaceOperator();
    await run.pass(30);
    expect([podUids(run), modeIn(run)]).toEqual([pods, mode]);
    const expected = { ...secret, url: expect.stringContaining(secret['grpc-uri'] ?? 'missing') };
    expect(run.credentials()).toEqual(expected);
    await run.adopt(await run.delete());
    expect([run.modes(), run.credentials()]).toEqual([[mode], expected]);
  });

  it('outlasts a downgrade once it is written in the form of 0.7.0', async () => {
    await using run = new TlsRun();
    await run.apply(mode === 'Require' ? {} : { tls: { mode } });
    const [pods, secret] = [podUids(run), { ...run.credentials(), url: undefined }];
    await run.apply(FORMS[modeIn(run) ?? 'Disable']);
    await run.replaceOperator(released);
    // Only the earlier operator can report the new generation as ready.
    await run.apply({ ...FORMS[mode], memberLossGracePeriod: '20m' });
    await run.pass(30);
    expect([podUids(run), run.modes(), run.credentials()]).toEqual([pods, [mode], secret]);
  });
});

describe.each(['Require', 'Disable'] as const)('a cluster of 0.7.0 in the mode %s', (mode) => {
  it('keeps it if it was deleted before the upgrade', async () => {
    await using run = new TlsRun(released);
    await run.apply(FORMS[mode]);
    const secret = run.credentials();
    const id = await run.delete();
    await run.replaceOperator();
    await run.adopt(id);
    expect(run.modes()).toEqual([mode]);
    expect(run.credentials()).toMatchObject(secret);
  });

  it('keeps it if it hibernates during the upgrade', async () => {
    await using run = new TlsRun(released);
    await run.apply(FORMS[mode]);
    run.edit({ ...FORMS[mode], hibernate: true });
    await run.until(() => run.pods().length === 0);
    await run.replaceOperator();
    await run.apply({});
    expect(run.modes()).toEqual([mode]);
  });
});

it('a plaintext cluster of 0.7.0 that has lost all its volumes is not new', async () => {
  await using run = new TlsRun(released);
  await run.apply({});
  const { api } = run.kubernetes;
  await run.replaceOperator(undefined, () => {
    for (const type of [STATEFUL_SETS, PODS, CLAIMS])
      for (const { metadata } of api.peekAll(type)) api.remove(type, metadata);
  });
  await run.pass(20);
  expect([modeIn(run), run.modes(), run.hasIssuedCa()]).toEqual(['Disable', ['Disable'], false]);
});
