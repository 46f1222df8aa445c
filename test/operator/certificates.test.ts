import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import { identityFrom } from '../../client/admin/index.ts';
import { ForeignObject } from '../../operator/cluster/objects/ownership.ts';
import { SecretLost } from '../../operator/cluster/objects/secret-lost.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import type { TlsParts } from '../../common/security/tls-identity.ts';
import { TestAuthority } from '../../scripts/certificate-authority.ts';
import { chainOf } from '../support/network/certificate-chains.ts';
import {
  AUTHORITIES,
  authoritiesIn,
  DAY_MS,
  ISSUED,
  IssuerRig,
} from '../support/operator/issuer-rig.ts';

const MEMBERS = '*.c-peer.demo.svc';
const MINUTE_MS = 60_000;
/** Certificates of 30 days, and CAs of 120. */
const SHORT = { certificateLifetime: '720h', caLifetime: '2880h' };

let rig: IssuerRig;

beforeEach(() => {
  rig = new IssuerRig();
});

afterEach(() => {
  jest.restoreAllMocks();
});

const leaf = () => new X509Certificate(rig.parts().cert);
const issuersOf = (all: readonly X509Certificate[]) => [
  ...new Set(all.map(({ issuer }) => issuer)),
];
const trusted = () => authoritiesIn(rig.parts().ca).map(({ subject }) => subject);

describe('a new cluster', () => {
  it('gets a certificate for its members and Services, without the key of the CA', async () => {
    await rig.step(0);
    expect(() => identityFrom(rig.parts(), MEMBERS)).not.toThrow();
    const hosts = [
      'c',
      'c.demo.svc',
      'c-leader.demo',
      'c-leader.demo.svc.cluster.local',
      'c-8.demo.svc',
    ];
    expect(hosts.filter((host) => leaf().checkHost(host) === undefined)).toEqual([]);
    expect(Object.keys(rig.kubernetes.secret(ISSUED) ?? {}).sort()).toEqual([
      'ca.crt',
      'tls.crt',
      'tls.key',
    ]);
    expect(JSON.stringify(rig.kubernetes.secret(ISSUED))).not.toContain(
      rig.parts(AUTHORITIES).key.split('\n')[1],
    );
    expect(leaf().ca).toBe(false);
    expect(rig.note()).toContain("the operator renews the members' certificate");
    expect(rig.note(true)).toContain('spec.paused');
  });

  it('has no Secret written again until a renewal is due', async () => {
    await rig.step(0);
    const { length } = rig.kubernetes.api.writes;
    await rig.run(44, DAY_MS);
    expect(rig.kubernetes.api.writes).toHaveLength(length);
    await rig.run(2, DAY_MS);
    expect(rig.kubernetes.api.writes).toHaveLength(length + 1);
  });

  it('follows additionalNames and a shorter lifetime at once', async () => {
    await rig.step(0);
    rig.tls = { additionalNames: ['counters.example.com', '192.0.2.7', 'c'] };
    expect(await rig.run(3, 1)).toHaveLength(1);
    expect([leaf().checkHost('counters.example.com'), leaf().checkIP('192.0.2.7')]).not.toContain(
      undefined,
    );
    rig.tls = { certificateLifetime: '24h' };
    expect(await rig.run(3, MINUTE_MS)).toHaveLength(1);
    expect(leaf().checkHost('counters.example.com')).toBeUndefined();
    expect(leaf().validToDate.getTime() - rig.nowMs).toBeLessThan(DAY_MS);
  });

  it("leaves another owner's Secret of that name unchanged", async () => {
    rig.put(AUTHORITIES, { 'tls.key': 'theirs' });
    await expect(rig.step(0)).rejects.toThrow(ForeignObject);
    expect(rig.kubernetes.secret(AUTHORITIES)).toEqual({ 'tls.key': 'theirs' });
    expect(rig.kubernetes.secret(ISSUED)).toBeUndefined();
  });
});

describe('a new CA', () => {
  beforeEach(async () => {
    rig.tls = SHORT;
    await rig.step(0);
  });

  it('is trusted long before it signs, and its predecessor until that expires', async () => {
    const [first] = trusted();
    await rig.run(42, DAY_MS);
    const [, second] = trusted();
    expect(rig.note()).toContain('a new CA signs certificates from');
    expect(issuersOf(await rig.run(36, DAY_MS))).toEqual([first]);
    expect(issuersOf(await rig.run(41, DAY_MS))).toEqual([first, second]);
    expect(trusted()).toContain(first);
    await rig.run(2, DAY_MS);
    expect(trusted()).not.toContain(first);
  });

  it('works with the shortest lifetimes', async () => {
    rig.tls = { certificateLifetime: '5m', caLifetime: '10m' };
    rig.renewal = { requested: 'first' };
    await rig.step(0);
    rig.usersBundle = '';
    const certificates = await rig.run(40, 10_000);
    expect([certificates.length, issuersOf(certificates).length]).toEqual([4, 2]);
  });

  it("waits for a user's Secret that cannot be written, but not until the cluster fails", async () => {
    rig.canWriteUsers = false;
    expect(issuersOf(await rig.run(110, DAY_MS))).toHaveLength(1);
    expect(rig.note()).toContain("not yet in every member's pod and every user's Secret");
    expect(issuersOf(await rig.run(15, DAY_MS))).toHaveLength(2);
  });

  it('comes early if the spec shortens the lifetime', async () => {
    rig.tls = { ...SHORT, caLifetime: '720h' };
    expect(issuersOf(await rig.run(14, DAY_MS))).toHaveLength(2);
  });

  it.each(['beforeRequest', 'afterRequest'] as const)(
    'is not disturbed by crashes: %s',
    async (hook) => {
      let writes = 0;
      rig.kubernetes[hook] = ({ verb }) =>
        verb !== 'get' && ++writes % 3 !== 0 ? new ApiError('crash', { code: 0 }) : undefined;
      expect(issuersOf(await rig.run(400, DAY_MS / 2)).length).toBeGreaterThan(2);
      expect(trusted().length).toBeLessThanOrEqual(3);
    },
  );
});

describe('after a loss', () => {
  beforeEach(async () => {
    rig.tls = SHORT;
    await rig.run(2, MINUTE_MS);
  });

  it("the members' Secret returns with the same CA", async () => {
    const { ca } = rig.parts();
    rig.remove(ISSUED);
    rig.memory.values.clear();
    await rig.run(1, MINUTE_MS);
    expect(rig.parts().ca).toBe(ca);
    expect(rig.trusts(ca, rig.parts().cert)).toBe(true);
  });

  it.each(['tls.crt', 'tls.key', 'ca.crt'])(
    "a corrupt %s in the members' Secret is replaced",
    async (key) => {
      rig.put(ISSUED, { [key]: 'corrupt' });
      await rig.step(MINUTE_MS);
      expect(() => identityFrom(rig.parts(), MEMBERS)).not.toThrow();
      expect(trusted()).toHaveLength(1);
    },
  );

  it('a corrupt CA is replaced without a failed call', async () => {
    rig.put(AUTHORITIES, { 'tls.key': 'corrupt' });
    expect(issuersOf(await rig.run(40, DAY_MS))).toHaveLength(2);
  });

  it('of both Secrets, they return from memory', async () => {
    const before = [rig.parts(), rig.parts(AUTHORITIES)];
    rig.remove(ISSUED);
    rig.remove(AUTHORITIES);
    await rig.step(MINUTE_MS);
    expect([rig.parts(), rig.parts(AUTHORITIES)]).toEqual(before);
  });

  it('of the CA and the memory, only a fresh request gives a new CA, without the old one', async () => {
    const [old] = trusted();
    rig.remove(AUTHORITIES);
    rig.memory.values.clear();
    rig.renewal = { requested: 'first', reported: 'first' };
    await expect(rig.step(MINUTE_MS)).rejects.toThrow(SecretLost);
    expect(trusted()).toEqual([old]);
    rig.renewal = { requested: 'second', reported: 'first' };
    await rig.step(0);
    const renewed = rig.parts();
    expect(trusted()).toEqual([leaf().issuer]);
    expect(trusted()).not.toContain(old);
    await rig.step(MINUTE_MS);
    expect(rig.parts()).toEqual(renewed);
  });

  it.each([
    ['the certificate', 35, true],
    ['the CA', 200, false],
  ])('of time beyond the expiry of %s, one step issues a valid one', async (_, days, isSame) => {
    const { issuer } = leaf();
    await rig.step(days * DAY_MS);
    expect(rig.trusts(rig.parts().ca, rig.parts().cert)).toBe(true);
    expect(leaf().issuer === issuer).toBe(isSame);
  });
});

describe('a cluster that had secretName', () => {
  async function putOwn(authority: TestAuthority): Promise<void> {
    const { cert, key } = await authority.issue({ names: [MEMBERS], lifeMs: 90 * DAY_MS });
    rig.put('own', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert });
  }

  let own: TestAuthority;

  beforeEach(async () => {
    own = await TestAuthority.create('own', 1_000 * DAY_MS);
    await putOwn(own);
    rig.mounts = ['own', 'own', 'own'];
    rig.usersBundle = own.cert;
  });

  async function expectSwitch(): Promise<void> {
    for (const at of [0, 1, 2]) {
      expect(issuersOf(await rig.run(10, DAY_MS))).toEqual(['CN=own']);
      rig.mounts[at] = ISSUED;
    }
    expect(issuersOf(await rig.run(35, DAY_MS))).toHaveLength(2);
    expect(trusted()).toContain('CN=own');
  }

  it('keeps its certificate until every member and user has long trusted the new CA', expectSwitch);

  it('does so even if it has had issued certificates before', async () => {
    rig.mounts = [ISSUED];
    rig.canWriteUsers = false;
    await rig.step(0);
    rig.mounts = ['own', 'own', 'own'];
    await rig.step(MINUTE_MS);
    rig.usersBundle = own.cert;
    rig.canWriteUsers = true;
    await expectSwitch();
  });

  async function switchFrom({ cert, key, ca }: TlsParts): Promise<void> {
    rig.put('own', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca });
    rig.mounts = ['own', 'own', 'own'];
    await rig.step(0);
    rig.mounts = [ISSUED, ISSUED, ISSUED];
    await rig.step(MINUTE_MS);
  }

  it('keeps a self-signed certificate too', async () => {
    await switchFrom(await chainOf([MEMBERS], [{}]));
    expect(leaf().issuer).toBe('CN=leaf');
  });

  it('gives up a chain whose root is removed from the bundle too early', async () => {
    await switchFrom(await chainOf([MEMBERS], [{}, {}, {}]));
    rig.put(AUTHORITIES, { 'ca.crt': rig.kubernetes.secret(AUTHORITIES)?.['successor.crt'] ?? '' });
    await rig.step(MINUTE_MS);
    await rig.step(MINUTE_MS);
    expect(() => identityFrom(rig.parts(), MEMBERS)).not.toThrow();
  });

  it('follows renewals of that Secret until the members have restarted', async () => {
    await rig.run(80, DAY_MS);
    await putOwn(own);
    await rig.run(20, DAY_MS);
    expect(rig.parts().cert).toBe(rig.parts('own').cert);
  });

  it('continues if that Secret is deleted during the restarts', async () => {
    await rig.run(2, MINUTE_MS);
    rig.mounts[0] = ISSUED;
    rig.remove('own');
    expect(issuersOf(await rig.run(2, MINUTE_MS))).toEqual(['CN=own']);
  });

  it('issues nothing that running members would reject, and says what to do', async () => {
    rig.remove('own');
    await rig.step(0);
    expect(rig.kubernetes.secret(ISSUED)).toBeUndefined();
    expect(rig.note()).toContain("the members' Secret own cannot be used");
    rig.isRunning = false;
    await rig.step(0);
    expect(trusted()).toEqual([leaf().issuer]);
  });

  it('keeps its issued certificate if a change to secretName is taken back', async () => {
    rig.mounts = [ISSUED, ISSUED, ISSUED];
    await rig.step(0);
    const before = rig.parts();
    rig.mounts[2] = 'own';
    await rig.step(MINUTE_MS);
    expect(rig.parts()).toEqual(before);
  });

  it('stops trusting the former CA once it is removed from the bundle', async () => {
    await expectSwitch();
    rig.put(AUTHORITIES, { 'ca.crt': rig.parts(AUTHORITIES).cert });
    await rig.run(1, MINUTE_MS);
    expect(trusted()).toEqual([leaf().issuer]);
  });
});
