import { afterAll, afterEach, describe, expect, it, jest } from '@jest/globals';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MonotonicMs } from '../../../../common/model/ids.ts';
import { NameRule } from '../../../../common/security/name-rule.ts';
import type { TlsParts } from '../../../../common/security/tls-identity.ts';
import {
  TestAuthority,
  writeTlsFolder,
  type CertificateRequest,
} from '../../../../scripts/certificate-authority.ts';
import { ServerCertificates } from '../../../../server/config/certificates.ts';
import { chainOf } from '../../../support/network/certificate-chains.ts';
import { RecordingLogger } from '../../../support/raft/transport-host.ts';

const NAME = 'server.test';
const MINUTE_MS = 60_000;
const SERVER_ONLY = { usages: ['serverAuth'] } as const;

const root = mkdtempSync(join(tmpdir(), 'atomicraft-certificates-'));
const old = await TestAuthority.create('old');
const next = await TestAuthority.create('next');

afterEach(() => {
  jest.restoreAllMocks();
});
afterAll(() => {
  rmSync(root, { recursive: true });
});

async function issued(by: TestAuthority, request: Partial<CertificateRequest> = {}) {
  return { ...(await by.issue({ names: [NAME], ...request })), ca: by.cert };
}

/** Loads `first`. `pass` writes files, lets time pass and waits for one round of checks. */
function start(first: TlsParts) {
  const folder = mkdtempSync(join(root, 'tls'));
  const publicFolder = join(folder, 'public');
  writeTlsFolder(folder, first);
  let nowMs = 0;
  let timer = Promise.withResolvers<() => void>();
  const clock = {
    now: () => MonotonicMs(nowMs),
    after(_: number, callback: () => void) {
      timer.resolve(callback);
      return () => undefined;
    },
  };
  const logger = new RecordingLogger();
  const peers = { rule: new NameRule(NAME), setting: '' };
  const certificates = new ServerCertificates({ folder, publicFolder, peers, clock, logger });
  async function pass(parts?: TlsParts, { ms = 1_000, into = folder } = {}): Promise<TlsParts> {
    const fire = await timer.promise;
    if (parts !== undefined) writeTlsFolder(into, parts);
    nowMs += ms;
    timer = Promise.withResolvers();
    fire();
    await timer.promise;
    return certificates.current().pem;
  }
  const count = (text: string) => logger.lines.filter((line) => line.includes(text)).length;
  return { certificates, publicFolder, pass, count };
}

function passRealTime(ms: number): void {
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + ms);
}

describe("a server's certificate", () => {
  it('stays active while its renewal cannot do the job, which is logged once', async () => {
    const first = await issued(old);
    const { pass, count } = start(first);
    expect(await pass(await issued(old, SERVER_ONLY))).toEqual(first);
    expect(await pass(undefined, { ms: 60 * MINUTE_MS })).toEqual(first);
    expect(count('cannot reload')).toBe(1);
    expect(await pass({ ...first, ca: next.cert })).toEqual(first);
    const renewed = await issued(old);
    expect(await pass(renewed)).toEqual(renewed);
  });

  it('is replaced as soon as its successor becomes valid', async () => {
    const early = await chainOf([NAME], [{}, { startsInMs: 10 * MINUTE_MS }]);
    const ca = old.cert + early.ca;
    const first = { ...(await issued(old)), ca };
    const { pass } = start(first);
    expect(await pass({ ...early, ca })).toEqual(first);
    passRealTime(11 * MINUTE_MS);
    expect(await pass()).toEqual({ ...early, ca });
  });

  it('may only serve from the start, as for a single server, and then gets such renewals', async () => {
    const { pass, count } = start(await issued(old, SERVER_ONLY));
    const renewed = await issued(old, SERVER_ONLY);
    expect(await pass(renewed)).toEqual(renewed);
    expect(count('other members reject')).toBe(2);
    expect(await pass(await issued(old, { usages: ['clientAuth'] }))).toEqual(renewed);
  });

  it('is loaded with a warning if it has lost a name', async () => {
    const { pass, count } = start(await issued(old, { names: [NAME, 'clients.test'] }));
    const renewed = await issued(old);
    expect(await pass(renewed)).toEqual(renewed);
    expect(count('it has lost clients.test')).toBe(1);
  });
});

describe('a CA that is replaced at once', () => {
  it('is trusted before it is used, and the old one is dropped last', async () => {
    const [first, last] = [await issued(old), await issued(next)];
    const ca = `${old.cert}\n${next.cert}`;
    const { pass } = start(first);
    expect(await pass(last)).toEqual({ ...first, ca });
    expect(await pass(undefined, { ms: MINUTE_MS })).toEqual({ ...first, ca });
    expect(await pass(undefined, { ms: MINUTE_MS })).toMatchObject({
      cert: last.cert,
      ca: expect.stringContaining(ca),
    });
    expect((await pass(undefined, { ms: MINUTE_MS })).ca).toContain(ca);
    expect(await pass(undefined, { ms: MINUTE_MS })).toEqual(last);
  });

  it('is not used earlier because the files change again', async () => {
    const first = await issued(old);
    const { pass } = start(first);
    await pass(await issued(next));
    expect((await pass(await issued(next))).cert).toBe(first.cert);
  });

  it('is used before the old certificate expires', async () => {
    const { pass } = start(await issued(old, { lifeMs: 2 * MINUTE_MS }));
    const last = await issued(next);
    await pass(last);
    expect((await pass(undefined, { ms: MINUTE_MS })).cert).toBe(last.cert);
  });

  it('can be taken back', async () => {
    const first = await issued(old);
    const { pass } = start(first);
    await pass(await issued(next));
    expect(await pass(first)).toEqual(first);
  });

  it('is used without delay once the old certificate has expired', async () => {
    const { pass } = start(await issued(old, { lifeMs: 10 * MINUTE_MS }));
    const last = await issued(next);
    await pass(last);
    passRealTime(11 * MINUTE_MS);
    expect(await pass()).toEqual(last);
  });
});

describe('the public certificate', () => {
  it('may be missing or bad, and the last good one stays', async () => {
    const { certificates, publicFolder: into, pass, count } = start(await issued(old));
    await pass();
    expect(certificates.currentPublic()).toBeUndefined();
    const good = await issued(next, SERVER_ONLY);
    await pass(good, { into });
    await pass(await issued(next, { lifeMs: -1_000 }), { into });
    rmSync(into, { recursive: true });
    await pass();
    expect(certificates.currentPublic()?.pem.cert).toBe(good.cert);
    expect(count('cannot load the public')).toBeGreaterThanOrEqual(2);
  });
});
