// Tests the CRD's rules for pod overrides and image digests on a real API server.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import type { AtomicClusterObject } from '../../operator/observation/kubernetes-objects.ts';
import {
  ALLOWED_OVERRIDES,
  REJECTED_AT_ADMISSION,
  REJECTED_BY_OPERATOR,
} from '../support/operator/overrides.ts';
import { BareApiServer } from './support/bare-api-server.ts';

const MINUTES = 60_000;

let server: BareApiServer;
let api: ApiClient;
let clusters = 0;

beforeAll(async () => {
  server = await BareApiServer.start({ controllers: false });
  api = server.connect();
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

function create(spec: object): Promise<AtomicClusterObject> {
  const metadata = { namespace: 'default', name: `counters${String(++clusters)}` };
  return api.create<AtomicClusterObject>(ATOMIC_CLUSTER, { metadata, spec });
}

describe('pod overrides', () => {
  it('are stored unchanged if they are allowed', async () => {
    expect((await create(ALLOWED_OVERRIDES)).spec).toMatchObject(ALLOWED_OVERRIDES);
  });

  it.each(REJECTED_AT_ADMISSION)('are rejected with %s for %j', async (field, spec) => {
    await expect(create(spec)).rejects.toThrow(field);
  });

  it.each(REJECTED_BY_OPERATOR)('keep %s for the operator to reject', async (_, spec) => {
    expect((await create(spec)).spec).toMatchObject({ ...spec });
  });
});

describe('an image digest', () => {
  const image = (digit: string) => ({ digest: `sha256:${digit.repeat(64)}` });

  it('must change together with the version', async () => {
    const { metadata } = await create({ version: '1', image: image('a') });
    const change = (spec: object) => api.patch(ATOMIC_CLUSTER, metadata, { body: { spec } });
    await expect(change({ version: '2' })).rejects.toThrow('change or remove image.digest too');
    await change({ version: '2', image: image('b') });
    await change({ version: '3', image: { digest: null } });
  });
});
