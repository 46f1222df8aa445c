import { S3 } from '@aws-sdk/client-s3';
import { afterAll, afterEach, describe, expect } from '@jest/globals';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import {
  createServer,
  request,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { join } from 'node:path';
import { env } from 'node:process';
import { saveBackup, verifyBackup } from '../../../server/backup/backup.ts';
import { listEntries } from '../../../server/backup/catalog.ts';
import { openLocation } from '../../../server/backup/location.ts';
import { claimDestination } from '../../../server/backup/owner.ts';
import { applyRetention } from '../../../server/backup/retention.ts';
import { findBackup } from '../../../server/backup/selection.ts';
import type { S3Options } from '../../../server/backup/s3-connection.ts';
import { readText, type BackupFolder, type ByteStream } from '../../../server/backup/store.ts';
import { connect } from '../../../client/index.ts';
import { jobResultSchema, type JobResult } from '../../../common/backup/job-result.ts';
import { TestAuthority, type Pem } from '../../../scripts/certificate-authority.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import {
  bytesOf,
  sampleSource,
  saveLeftover,
  saveSample,
} from '../../support/backup/backup-samples.ts';
import { ClusterProcess, startProgram } from '../../support/processes/cluster-process.ts';
import { expectSeparateRanges } from '../../support/backup/range-races.ts';
import { requires } from '../../support/requires.ts';
import { S3Server } from '../../support/backup/s3-server.ts';

const PROXY_PORT = leasePort();
const MIB = 1 << 20;
const Bucket = 'backups';

let starting: Promise<S3Server> | undefined;
let server: S3Server;
let s3: S3;
const cleanups: (() => unknown)[] = [];

/** Declares a test that uses the shared S3 server, with its variables in the environment. */
function it(name: string, test: () => Promise<void>): void {
  requires('weed')(name, async () => {
    server = await (starting ??= S3Server.start());
    for (const variable of Object.keys(env))
      if (variable.startsWith('AWS_')) Reflect.deleteProperty(env, variable);
    Object.assign(env, server.env);
    s3 = new S3({ forcePathStyle: true });
    cleanups.push(() => {
      s3.destroy();
    });
    await test();
  });
}

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

afterAll(async () => (await starting)?.stop());

async function open(path: string, options: S3Options = {}): Promise<BackupFolder> {
  const location = await openLocation(`s3://${Bucket}/${path}`, options);
  cleanups.push(() => {
    location[Symbol.dispose]();
  });
  return location.folder;
}

async function save(folder: BackupFolder, bytes?: ByteStream) {
  return saveBackup(sampleSource(bytes), await folder.openWriter());
}

async function keysIn(path: string): Promise<string[]> {
  const { Contents = [] } = await s3.listObjectsV2({ Bucket, Prefix: `${path}/` });
  return Contents.map(({ Key = '' }) => Key.slice(path.length + 1)).sort();
}

async function uploadsIn(path: string): Promise<string[]> {
  const { Uploads = [] } = await s3.listMultipartUploads({ Bucket });
  return Uploads.map(({ Key = '' }) => Key).filter((key) => key.startsWith(`${path}/`));
}

/** Yields `count` chunks of 1 MiB, and calls `before` with the number of each. */
async function* mebibytes(count: number, before?: (number: number) => unknown): ByteStream {
  for (let number = 0; number < count; number++) {
    await before?.(number);
    yield Buffer.alloc(MIB, number);
  }
}

/** Receives a response of the S3 server, and returns true if it has dealt with the client. */
type Fault = (call: string, from: IncomingMessage, to: ServerResponse) => boolean;

/** Returns the status and the body for a request that must not reach the S3 server. */
type Rejection = (request: IncomingMessage) => readonly [number, string] | undefined;

/** Starts a proxy to the S3 server and returns its endpoint. `call` is the method and the URL. */
async function proxy(fault: Fault, tls?: Pem, reject?: Rejection): Promise<string> {
  const listener: Server = tls === undefined ? createServer() : createTlsServer(tls);
  listener.on('request', (incoming, to) => {
    const { method = '', url = '', headers } = incoming;
    const [status, body] = reject?.(incoming) ?? [];
    if (status !== undefined) {
      incoming.resume().on('end', () => to.writeHead(status).end(body));
      return;
    }
    const upstream = request(`${server.endpoint}${url}`, { method, headers }, (from) => {
      if (!fault(`${method} ${url}`, from, to))
        from.pipe(to.writeHead(from.statusCode ?? 500, from.headers));
    });
    incoming.pipe(upstream).on('error', () => to.destroy());
  });
  await once(listener.listen(PROXY_PORT, '127.0.0.1'), 'listening');
  cleanups.push(() => {
    listener.close().closeAllConnections();
    return once(listener, 'close');
  });
  return `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${PROXY_PORT}`;
}

describe('a backup in S3', () => {
  it('is uploaded in parts, without reading far ahead of the storage', async () => {
    let storedParts = 0;
    let aheadMax = 0;
    const endpoint = await proxy((call) => {
      if (call.includes('partNumber=')) storedParts++;
      return false;
    });
    const folder = await open('large', { endpoint });
    const bytes = mebibytes(
      33,
      (number) => (aheadMax = Math.max(aheadMax, number - 8 * storedParts)),
    );
    const manifest = await saveBackup(sampleSource(bytes), await folder.openWriter(), () =>
      Promise.resolve(0),
    );
    expect(manifest.files).toMatchObject([{ size: 33 * MIB }]);
    expect(aheadMax).toBeLessThan(24);
    expect(await keysIn('large')).toEqual(['data', 'manifest.json']);
  });

  it('requests its encryption for every object', async () => {
    const requested: string[] = [];
    const endpoint = await proxy((call, _from, { req: { headers } }) => {
      const header = 'x-amz-server-side-encryption';
      const values = [headers[header], headers[`${header}-aws-kms-key-id`]];
      if (/^PUT (?!.*partNumber)|^POST .*\?uploads/.test(call)) requested.push(values.join(' '));
      return false;
    });
    const folder = await open('encrypted', { endpoint, encryption: 'AES256' });
    const writer = await folder.openWriter();
    await saveBackup(sampleSource(mebibytes(9)), writer, () => Promise.resolve(0));
    await folder.createFile('small', Buffer.from('1'));
    expect(requested.splice(0)).toEqual(['AES256 ', 'AES256 ', 'AES256 ']);
    // This server has no key service.
    const withKey = await open('encrypted', { endpoint, encryption: 'aws:kms', kmsKeyId: 'key' });
    await withKey
      .child('kms')
      .openWriter()
      .then((one) => one.write('data', bytesOf('1')))
      .catch(() => undefined);
    expect(requested[0]).toBe('aws:kms key');
    await expect(open('encrypted', { kmsKeyId: 'key' })).rejects.toThrow('requires');
  });

  it('does not create a mistyped bucket', async () => {
    await expect(openLocation('s3://mistyped/a', {})).rejects.toMatchObject({
      reason: 'NotFound',
      message: expect.stringContaining('create the bucket or correct its name'),
    });
    const { Buckets = [] } = await s3.listBuckets();
    expect(Buckets.map(({ Name }) => Name)).toEqual([Bucket]);
  });

  it('fails with wrong or read-only credentials', async () => {
    const denied = (text: string) => ({
      reason: 'AccessDenied',
      message: expect.stringContaining(text),
    });
    env['AWS_SECRET_ACCESS_KEY'] = 'wrong';
    await expect(open('denied')).rejects.toMatchObject(denied('check AWS_ACCESS_KEY_ID'));
    env['AWS_ACCESS_KEY_ID'] = 'unknown';
    await expect(open('denied')).rejects.toMatchObject(denied('check AWS_ACCESS_KEY_ID'));
    Object.assign(env, server.readOnlyCredentials);
    await expect(save(await open('denied'))).rejects.toMatchObject(denied('permissions'));
  });

  it('fails if the service is unreachable or does not respond', async () => {
    const unavailable = { reason: 'StorageUnavailable' };
    await expect(open('a', { endpoint: `http://127.0.0.1:${PROXY_PORT}` })).rejects.toMatchObject(
      unavailable,
    );
    const endpoint = await proxy(() => true);
    await expect(open('a', { endpoint, idleTimeoutMs: 100 })).rejects.toMatchObject(unavailable);
  });

  it('is not reported as corrupt if its download breaks off or stalls', async () => {
    await save(await open('cut'));
    let isStalled = false;
    const endpoint = await proxy((call, from, to) => {
      if (!call.startsWith('GET /backups/cut/data')) return false;
      to.writeHead(200, from.headers).write('1 ', () => isStalled || to.destroy());
      return true;
    });
    const folder = await open('cut', { endpoint, idleTimeoutMs: 1_000 });
    for (isStalled of [false, true]) {
      await expect(verifyBackup(folder)).rejects.toMatchObject({
        reason: 'StorageUnavailable',
      });
    }
  });

  it('never overwrites another backup, even one that was saved meanwhile', async () => {
    const folder = await open('taken');
    const [small, large] = [await folder.openWriter(), await folder.openWriter()];
    const manifest = await save(folder);
    const taken = { reason: 'TargetNotEmpty' };
    await expect(folder.openWriter()).rejects.toMatchObject(taken);
    await expect(saveBackup(sampleSource(bytesOf('3 4\n')), small)).rejects.toMatchObject(taken);
    await expect(saveBackup(sampleSource(mebibytes(9)), large)).rejects.toMatchObject(taken);
    expect(await verifyBackup(folder)).toEqual(manifest);
  });

  it('completes although the first response to each upload is lost', async () => {
    const seen = new Set<string>();
    const endpoint = await proxy((call, _from, to) => {
      const isUpload = /^PUT |^POST .*uploadId=/.test(call);
      if (!isUpload || seen.has(call)) return false;
      seen.add(call);
      to.destroy();
      return true;
    });
    const writer = await (await open('lost', { endpoint })).openWriter();
    await saveBackup(sampleSource(mebibytes(9)), writer, () => Promise.resolve(0));
    expect(await keysIn('lost')).toEqual(['data', 'manifest.json']);
  });

  it('keeps its files if it is unknown whether the manifest was stored', async () => {
    const endpoint = await proxy(
      (call, _from, to) => call.includes('manifest.json') && to.destroy().destroyed,
    );
    await expect(save(await open('unknown', { endpoint }))).rejects.toMatchObject({
      reason: 'StorageUnavailable',
    });
    await verifyBackup(await open('unknown'));
  });

  it('is discarded if the storage returns other bytes than it received', async () => {
    const endpoint = await proxy(
      (call, _from, to) =>
        call.startsWith('GET /backups/altered/data') && to.end('1 3\n').writableEnded,
    );
    await expect(save(await open('altered', { endpoint }))).rejects.toMatchObject({
      reason: 'Corrupt',
    });
    expect(await keysIn('altered')).toEqual([]);
  });

  it('is reported as corrupt if an object is truncated, altered or missing', async () => {
    const folder = await open('corrupt');
    await save(folder);
    const object = { Bucket, Key: 'corrupt/data' };
    const faults = [
      [() => s3.putObject({ ...object, Body: '1 ' }), 'it has 2 bytes, not 4'],
      [() => s3.putObject({ ...object, Body: '1 3\n' }), 'the checksum does not match'],
      [() => s3.deleteObject(object), 's3://backups/corrupt/data is missing'],
    ] as const;
    for (const [inject, text] of faults) {
      await inject();
      await expect(findBackup(folder)).rejects.toMatchObject({
        reason: 'Corrupt',
        message: expect.stringContaining(text),
      });
    }
  });

  it('has removed its parts by the time that an interruption is reported', async () => {
    const stop = new AbortController();
    let hasStoredPart = false;
    const endpoint = await proxy((call) => {
      hasStoredPart ||= call.includes('partNumber=');
      if (hasStoredPart) stop.abort();
      return false;
    });
    const folder = await open('stopped', { endpoint, signal: stop.signal });
    await expect(save(folder, mebibytes(100))).rejects.toThrow(/^the command was interrupted/);
    expect([...(await uploadsIn('stopped')), ...(await keysIn('stopped'))]).toEqual([]);
  });
});

describe('a store with other rules', () => {
  const rejecting = (reject: Rejection) => proxy(() => false, undefined, reject);
  const errorOf = (code: string, message: string): string =>
    `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  const unsupported = [501, errorOf('NotImplemented', 'Unknown header.')] as const;
  const hasChecksum = ({ headers }: IncomingMessage): boolean =>
    Object.keys(headers).some((name) => /md5|checksum/.test(name));
  const conditions: Rejection = ({ headers }) =>
    'if-none-match' in headers ? unsupported : undefined;
  const locked: Rejection = (incoming) =>
    incoming.method === 'PUT' && !hasChecksum(incoming)
      ? [400, errorOf('InvalidRequest', 'Object Lock needs Content-MD5')]
      : undefined;
  const stores: Record<string, Rejection> = {
    'rejects conditions': conditions,
    'requires checksums': locked,
    'does both': (incoming) => conditions(incoming) ?? locked(incoming),
    'rejects checksums': (incoming) => (hasChecksum(incoming) ? unsupported : undefined),
  };

  for (const [name, reject] of Object.entries(stores)) {
    it(`holds backups and records if it ${name}`, async () => {
      const endpoint = await rejecting(reject);
      // Each client meets the rejection in another kind of request.
      const folder = (path: string) => open(`${name.replace(' ', '-')}/${path}`, { endpoint });
      expect(await save(await folder('small'))).toEqual(await verifyBackup(await folder('small')));
      const writer = await (await folder('large')).openWriter();
      await saveBackup(sampleSource(mebibytes(9)), writer, () => Promise.resolve(0));
      const destination = await folder('owned');
      await claimDestination(destination, { owner: 'a' });
      await expect(claimDestination(destination, { owner: 'b' })).rejects.toThrow('cluster a');
    });
  }

  it('is told apart from a web server at a wrong endpoint', async () => {
    const endpoint = await rejecting(() => [200, '<html><body>Welcome</body></html>']);
    await expect(open('wrong', { endpoint })).rejects.toThrow('(not an S3 response); check the');
    // In Jest's sandbox, Node's errors are not instances of Error, and the SDK then drops their codes.
    const withTls = `--s3-endpoint=${endpoint.replace('http:', 'https:')}`;
    const list = ['admin', 'list_backups', `--from=s3://${Bucket}/wrong`, withTls];
    const { stderr } = await startProgram('server/cli/main.ts', list).ended;
    expect(stderr).toContain('does not use TLS); check the endpoint');
  });

  it('is quoted in errors, and keeps getting conditions after an unrelated 501', async () => {
    let response: ReturnType<Rejection>;
    const folder = await open('quoted', { endpoint: await rejecting(() => response) });
    const create = () => folder.createFile('a', Buffer.from('1'));
    const cases = [
      [unsupported, '(HTTP 501, NotImplemented: Unknown header); the service lacks'],
      [
        [400, errorOf('BadDigest', 'Wrong MD5')],
        '(HTTP 400, BadDigest: Wrong MD5); the service rejected',
      ],
      [
        [404, `<!DOCTYPE html><html><meta charset=utf-8>${'<p>Not found'.repeat(99)}`],
        '(HTTP 404, a web page instead of an S3 response)',
      ],
      [[507, 'no space\nleft\n'], '(HTTP 507, no space left); check the health'],
      [[400, errorOf('Long', 'x'.repeat(9_000))], /Long: x{1,600}\)/],
    ] as const;
    for (const [given, text] of cases) {
      response = given;
      await expect(create()).rejects.toThrow(text);
    }
    response = undefined;
    expect([await create(), await create()]).toEqual([true, false]);
  });
});

describe('a small file in S3', () => {
  it('is created by one call only, even with the same content', async () => {
    const folder = await open('small');
    expect(await folder.createFile('a', Buffer.from('1'))).toBe(true);
    expect(await folder.createFile('a', Buffer.from('1'))).toBe(false);
    expect(await folder.createFile('a', Buffer.from('2'))).toBe(false);
    expect(await readText(folder, 'a')).toBe('1');
  });

  it('is created after a lost response and a reported conflict', async () => {
    let puts = 0;
    const endpoint = await proxy((call, _from, to) => {
      if (!call.startsWith('PUT ') || ++puts > 2) return false;
      if (puts === 1) to.destroy();
      else to.writeHead(409).end('<Error><Code>ConditionalRequestConflict</Code></Error>');
      return true;
    });
    const folder = await open('conflict', { endpoint });
    expect(await folder.createFile('a', Buffer.from('1'))).toBe(true);
    expect(puts).toBe(3);
  });
});

describe('a destination in S3', () => {
  it('gives different ranges to writers that race', async () => {
    await expectSeparateRanges(await open('raced'), 3, 12);
  });

  it('is listed completely and in order across pages', async () => {
    const files = ['1-a', '1.json', '2.json', '3.json'];
    for (const key of [...files, '1/data', '1/more', '2/data']) {
      await s3.putObject({ Bucket, Key: `paged/${key}`, Body: 'x' });
    }
    for (const pageKeys of [1, 2, 3]) {
      expect(await (await open('paged', { pageKeys })).list()).toEqual({
        files,
        folders: ['1', '2'],
      });
    }
  });

  it("loses only this cluster's old backups, leftovers and unfinished uploads to retention", async () => {
    const destination = await open('retained');
    const cluster = destination.child('a');
    const foreign = await saveSample(destination.child('ab'), '2026-03-01', { clusterId: 'ab' });
    await saveSample(cluster, '2026-03-02');
    const killed = await saveLeftover(cluster, '2026-03-03');
    const name = await saveSample(cluster, '2026-03-09');
    const kept = ['retained/a/20260308T120000Z-running/data', `retained/ab/${killed}/data`];
    for (const Key of [...kept, `retained/a/${killed}/more`])
      await s3.createMultipartUpload({ Bucket, Key });

    Object.assign(env, server.readOnlyCredentials);
    const denied = await applyRetention(await open('retained/a'), { name, count: 1 });
    expect(denied.warnings).toEqual([expect.stringContaining('cannot delete')]);

    expect(await applyRetention(cluster, { name, count: 1 })).toMatchObject({
      oldestKept: name,
      warnings: [],
    });
    const folders = [`a/${name}`, `ab/${foreign}`];
    expect(await keysIn('retained')).toEqual(
      folders.flatMap((folder) => [`${folder}/data`, `${folder}/manifest.json`]),
    );
    expect((await uploadsIn('retained')).sort()).toEqual(kept);
    expect(
      (await listEntries(destination)).filter(({ state }) => state === 'complete'),
    ).toHaveLength(2);
  });
});

describe('a destination that withholds manifests', () => {
  /** Opens a destination whose store answers 403 for the manifests of the given backups. */
  async function withholding(path: string, codes: Record<string, string>): Promise<BackupFolder> {
    const endpoint = await proxy(
      () => false,
      undefined,
      ({ method, url = '' }) => {
        const code = codes[/([^/]+)\/manifest\.json/.exec(url)?.[1] ?? ''];
        if (method !== 'GET' || code === undefined) return undefined;
        return [403, `<Error><Code>${code}</Code><Message>refused</Message></Error>`];
      },
    );
    return open(path, { endpoint });
  }

  it('restores and applies retention despite archived and interrupted backups', async () => {
    const cluster = await open('archived/a');
    const archived = await saveSample(cluster, '2026-03-01');
    const killed = await saveLeftover(cluster, '2026-03-02');
    await saveSample(cluster, '2026-03-03');
    const name = await saveSample(cluster, '2026-03-09');
    const running = await saveLeftover(cluster, '2026-03-10');
    const destination = await withholding('archived', {
      [archived]: 'InvalidObjectState',
      [killed]: 'AccessDenied',
      [running]: 'AccessDenied',
    });
    expect((await findBackup(destination)).folder.location).toContain(name);
    const { warnings } = await applyRetention(destination.child('a'), { name, count: 1 });
    expect(warnings).toEqual([expect.stringContaining('the object is archived')]);
    const folders = (await keysIn('archived/a')).map((key) => key.split('/')[0]);
    expect([...new Set(folders)]).toEqual([archived, name, running]);
  });

  it('never takes an older backup instead of a listed one', async () => {
    const cluster = await open('withheld/a');
    await saveSample(cluster, '2026-03-01');
    const newest = await saveSample(cluster, '2026-03-02');
    const codes: Record<string, string> = {};
    const destination = await withholding('withheld', codes);
    for (const [code, reason] of [
      ['InvalidObjectState', 'AccessDenied'],
      ['AccessDenied', 'AccessDenied'],
      ['NoSuchKey', 'Corrupt'],
    ] as const) {
      codes[newest] = code;
      const message = expect.stringContaining(newest);
      await expect(findBackup(destination)).rejects.toMatchObject({ reason, message });
    }
  });
});

describe('the commands', () => {
  function newCluster(clusterId: string, ...more: string[]): ClusterProcess {
    const flags = [`--cluster_id=${clusterId}`, ...more];
    const cluster = new ClusterProcess({ size: 1, electionTimeoutMs: 500, flags });
    cleanups.push(() => cluster.stop());
    return cluster;
  }

  /** Starts an admin command as a Job does. */
  function startJob(cluster: ClusterProcess, ...args: string[]) {
    const log = join(cluster.folder, 'termination-log');
    const { child, ended } = cluster.inBackground('admin', ...args, `--termination-log=${log}`);
    const result = ended.then(({ code }): JobResult => {
      const parsed = jobResultSchema.parse(JSON.parse(readFileSync(log, 'utf8')));
      expect(parsed.ok ? [0] : [1, 2]).toContain(code);
      return parsed;
    });
    return { child, result };
  }

  it('back up into a bucket, apply retention and restore the newest backup from it alone', async () => {
    const cluster = newCluster('first');
    await cluster.start();
    const into = ['backup', `--conf=${cluster.conf}`, '--into=s3://backups/jobs', '--keep=1'];
    expect(await startJob(cluster, ...into).result).toMatchObject({ ok: true });
    const older = await keysIn('jobs');
    expect(await startJob(cluster, ...into, '--cluster-id=other').result).toMatchObject({
      ok: false,
      message: expect.stringContaining('belongs to cluster first, but other was expected'),
    });
    expect(await keysIn('jobs')).toEqual(older);

    await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    await client.exchange('seats', 21n);
    await client.exchange(1n, 2n);
    const saved = await startJob(cluster, ...into, '--cluster-id=first').result;
    if (!saved.ok) throw new Error(saved.message);
    const { oldestKept: name = '', kept, ...backup } = saved;
    expect(kept?.until).toBe(name);
    expect(backup).toMatchObject({
      location: `s3://backups/jobs/first/${name}`,
      counters: 2,
      warnings: [],
    });
    expect(await keysIn('jobs')).toEqual([
      `first/${name}/counters.bin`,
      `first/${name}/manifest.json`,
    ]);
    const { stdout } = await cluster.atomic('admin', 'list_backups', '--from=s3://backups/jobs');
    expect(stdout).toBe(
      `${backup.location}: 2 counters, ${backup.sizeBytes} bytes, up to log index ${backup.index}, linearizable\n`,
    );

    await cluster.kill(cluster.server(0));
    expect(await startJob(cluster, ...into, '--max-retry=0').result).toMatchObject({
      reason: 'ClusterUnavailable',
    });

    Object.assign(env, server.readOnlyCredentials, { AWS_ENDPOINT_URL: '' });
    const restored = newCluster('second');
    const dataPath = join(restored.folder, '0');
    const restore = [
      'restore',
      `--s3-endpoint=${server.endpoint}`,
      `--data-path=${dataPath}`,
      '--restore-id=r',
    ];
    expect(await startJob(restored, ...restore, '--from=s3://backups/typo').result).toMatchObject({
      reason: 'NotFound',
    });
    expect(existsSync(join(dataPath, 'restore.json'))).toBe(false);
    expect(await startJob(restored, ...restore, '--from=s3://backups/jobs').result).toEqual(backup);
    await restored.start();
    await using reader = connect({ servers: restored.conf, timeoutMs: 60_000 });
    expect(await reader.get('seats')).toBe(21n);
  });

  it('rebuild a cluster again and again, and raise its sequence once each time', async () => {
    const destination = 's3://backups/rebuilt';
    const check = ['check_destination', `--from=${destination}`];
    const rebuild = (cluster: ClusterProcess, id: string, ...source: string[]) =>
      startJob(
        cluster,
        'restore',
        ...(source.length > 0 ? source : [`--from=${destination}`, '--if-present']),
        '--raise=[{"keyspace":"default","prefix":"orders","amount":1000}]',
        `--into=${destination}`,
        `--data-path=${join(cluster.folder, '0')}`,
        `--restore-id=${id}`,
        `--cluster-id=${id}`,
      ).result;
    /** Returns the next number, after it has been backed up. */
    const serve = async (cluster: ClusterProcess): Promise<bigint> => {
      await cluster.start();
      await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
      const { value } = await client.add('orders');
      const backup = ['backup', `--conf=${cluster.conf}`, `--into=${destination}`, '--keep=1'];
      expect(await startJob(cluster, ...backup).result).toMatchObject({ ok: true, warnings: [] });
      await client.close();
      await cluster.kill(cluster.server(0));
      return value;
    };

    const first = newCluster('a');
    expect(await startJob(first, ...check).result).toMatchObject({ ok: true, empty: true });
    // An attempt was killed before the destination was emptied.
    mkdirSync(join(first.folder, '0/restore'), { recursive: true });
    expect(await rebuild(first, 'a')).toMatchObject({ ok: true, empty: true });
    expect(await serve(first)).toBe(1n);

    const lost = await rebuild(newCluster('b'), 'b');
    expect(lost).toMatchObject({
      location: expect.stringContaining(`${destination}/a/`),
      raised: {
        counters: 1,
        ownWarnings: 0,
        location: expect.stringContaining(`${destination}/b/`),
      },
      warnings: [],
    });
    const second = newCluster('b');
    expect(await rebuild(second, 'b')).toEqual(lost);
    expect(await serve(second)).toBe(1_002n);

    // This cluster never starts, but its raise counts.
    const volume = `--from-data-path=${second.server(0).dataPath}`;
    expect(await rebuild(newCluster('c'), 'c', volume)).toMatchObject({ ok: true });
    const third = newCluster('d');
    expect(await rebuild(third, 'd')).toMatchObject({ ok: true });
    expect(await serve(third)).toBe(3_003n);

    for (const key of await keysIn('rebuilt')) {
      if (/^[bc]\//.test(key)) await s3.deleteObject({ Bucket, Key: `rebuilt/${key}` });
    }
    expect(await startJob(third, ...check).result).toMatchObject({
      reason: 'TargetNotEmpty',
      newest: expect.stringContaining(`${destination}/d/`),
    });
    const mistyped = await rebuild(first, 'e', '--from=s3://typo/rebuilt', '--if-present');
    expect(mistyped).toMatchObject({ reason: 'NotFound' });
  });

  it('keep other clusters out of a destination until they take it over', async () => {
    const destination = 's3://backups/owned';
    const cluster = newCluster('first');
    await cluster.start();
    const run = (...args: string[]) => startJob(cluster, ...args).result;
    const backup = ['backup', `--conf=${cluster.conf}`, `--into=${destination}`];
    const check = ['check_destination', `--from=${destination}`];
    const restore = (id: string) => [
      'restore',
      `--from=${destination}`,
      `--data-path=${join(cluster.folder, id)}`,
      `--restore-id=${id}`,
      `--cluster-id=${id}`,
    ];
    const raise = ['--raise=[{"keyspace":"a","prefix":"","amount":1}]', `--into=${destination}`];
    const owned = { reason: 'DestinationOwned' };

    // A backup without --owner records none. A check that fails claims nothing.
    expect(await run(...backup)).toMatchObject({ ok: true });
    env['ATOMIC_OWNER'] = 'staging/c';
    cleanups.push(() => Reflect.deleteProperty(env, 'ATOMIC_OWNER'));
    expect(await run(...check)).toMatchObject({ reason: 'TargetNotEmpty' });
    await run(...check, '--owner=shop/c', '--writer-id=1', '--claim-in-use');

    const keys = await keysIn('owned');
    const rejected = await run(...restore('a'), '--if-present');
    expect(rejected).toMatchObject(owned);
    const ranges = ['take_ranges', ...backup.slice(1)];
    for (const args of [check, backup, ranges, [...restore('b'), ...raise]]) {
      expect(await run(...args)).toMatchObject(owned);
    }
    expect(await run(...restore('c'))).toMatchObject({ ok: true });
    expect(await keysIn('owned')).toEqual(keys);

    const asShop = [...backup, '--owner=shop/c', '--keep=1', '--keep-daily=2'];
    expect(await run(...asShop, '--writer-id=2')).toMatchObject({ ok: true, warnings: [] });
    expect(await run(...asShop, '--writer-id=1')).toMatchObject({ destinationShared: true });

    const [claim = ''] = /shop\/c@\w+/.exec(JSON.stringify(rejected)) ?? [];
    const { code, stdout } = await cluster.atomic('admin', 'get_owner', `--from=${destination}`);
    expect([code, stdout.trim()]).toEqual([0, `owner  shop/c\nclaim  ${claim}`]);
    const takeover = await run(...restore('d'), '--if-present', `--take-over-from=${claim}`);
    expect(takeover).toMatchObject({ ok: true });
    expect(await run(...asShop)).toMatchObject(owned);
  });

  it('move a destination as the guide says, and repeat no number of an old backup', async () => {
    const rules = '--sequences=[{"keyspace":"default","prefix":"orders","step":100}]';
    const [first, second] = [newCluster('first', rules), newCluster('second', rules)];
    const [old, moved] = ['s3://backups/old', 's3://backups/new'];
    const run = (...args: string[]) => startJob(first, ...args).result;
    const write = (command: string, { conf }: ClusterProcess, url: string) =>
      run(command, `--conf=${conf}`, `--into=${url}`, '--owner=shop/c');
    await first.start();
    await write('take_ranges', first, old);
    await write('backup', first, old);

    const retire = ['admin', 'retire_destination', `--from=${old}`, '--owner=shop/c'];
    expect(await first.atomic(...retire)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`${old} is retired`),
    });
    expect(await write('backup', first, old)).toMatchObject({ reason: 'DestinationOwned' });
    for (const key of await keysIn('old/sequences')) {
      await s3.copyObject({
        Bucket,
        CopySource: `${Bucket}/old/sequences/${key}`,
        Key: `new/sequences/${key}`,
      });
    }
    await using client = connect({ servers: first.conf, timeoutMs: 60_000 });
    await client.add('orders', 50n);
    expect(await write('take_ranges', first, moved)).toMatchObject({ ok: true, warnings: [] });

    await run(
      'restore',
      `--from=${old}`,
      `--data-path=${join(second.folder, '0')}`,
      '--restore-id=r',
    );
    await second.start();
    expect(await write('take_ranges', second, old)).toMatchObject({ reason: 'DestinationOwned' });
    await write('take_ranges', second, moved);
    await using restored = connect({ servers: second.conf, timeoutMs: 60_000 });
    expect((await restored.add('orders')).value).toBe(201n);
  });

  it('report a shared destination until the backups of the other cluster are gone', async () => {
    const cluster = newCluster('first');
    await cluster.start();
    const flags = [`--conf=${cluster.conf}`, '--into=s3://backups/shared', '--owner=shop/c'];
    const backUp = () => startJob(cluster, 'backup', ...flags, '--writer-id=1').result;
    const destination = await open('shared');
    const rival = await saveSample(destination.child('a'), '2026-03-01T12:00:00Z');
    const warning = expect.stringContaining(`s3://backups/shared/a/${rival}`);
    // A former cluster has left it.
    const alone = await backUp();
    expect(alone).toMatchObject({ warnings: [warning] });
    expect(alone).not.toHaveProperty('destinationShared');

    await claimDestination(destination, { owner: 'shop/c', writerId: '2' });
    for (let count = 0; count < 3; count++) {
      const warnings = expect.arrayContaining([warning]);
      expect(await backUp()).toMatchObject({ destinationShared: true, warnings });
    }
    await destination.child('a').child(rival).deleteFile('manifest.json');
    await backUp();
    await backUp();
    expect(await backUp()).toMatchObject({ ok: true, warnings: [] });
  });

  for (const reason of ['Ambiguous', 'Corrupt']) {
    it(`claim nothing in a restore that is ${reason}`, async () => {
      const url = `s3://backups/${reason}`;
      const destination = await open(reason);
      const name = await saveSample(destination.child('a'), '2026-03-01T12:00:00Z');
      if (reason === 'Corrupt') await destination.child('a').child(name).deleteFile('data');
      else await saveSample(destination.child('b'), '2026-03-02T12:00:00Z', { clusterId: 'b' });
      const keys = await keysIn(reason);
      const cluster = newCluster('first');
      const target = [
        `--data-path=${join(cluster.folder, '0')}`,
        '--restore-id=r',
        '--cluster-id=r',
      ];
      const restore = ['restore', `--from=${url}`, '--if-present', '--owner=staging/c', ...target];
      const raise = ['--raise=[{"keyspace":"a","prefix":"","amount":1}]', `--into=${url}`];
      for (const args of [restore, [...restore, ...raise]]) {
        expect(await startJob(cluster, ...args).result).toMatchObject({ reason });
        expect(await keysIn(reason)).toEqual(keys);
      }
    });
  }

  it('discard a backup whose destination gets another owner during the transfer', async () => {
    const cluster = newCluster('first');
    await cluster.start();
    const destination = await open('late');
    const endpoint = await proxy((call, from, to) => {
      if (!/^GET \S+counters\.bin/.test(call)) return false;
      const forward = () => from.pipe(to.writeHead(200, from.headers));
      void claimDestination(destination, { owner: 'other' }).then(forward);
      return true;
    });
    const flags = [`--conf=${cluster.conf}`, `--s3-endpoint=${endpoint}`, '--owner=shop/c'];
    const job = startJob(cluster, 'backup', '--into=s3://backups/late', ...flags);
    expect(await job.result).toMatchObject({ reason: 'DestinationOwned' });
    expect(await keysIn('late')).toEqual([
      expect.stringMatching(/^owner\/.*intent$/),
      'owner/1.json',
    ]);
  });

  it('explain a line break in the credentials, as `echo | base64` leaves in a Secret', async () => {
    env['AWS_ACCESS_KEY_ID'] = 'admin\n';
    const job = startJob(newCluster('first'), 'backup', '--to=s3://backups/a');
    expect(await job.result).toMatchObject({
      reason: 'AccessDenied',
      message: expect.stringContaining('remove the line break'),
    });
  });

  it('trust a private CA only if NODE_EXTRA_CA_CERTS names it', async () => {
    const cluster = newCluster('first');
    await cluster.start();
    const authority = await TestAuthority.create('storage');
    const endpoint = await proxy(() => false, await authority.issue({ names: ['127.0.0.1'] }));
    const flags = [`--conf=${cluster.conf}`, `--s3-endpoint=${endpoint}`, '--to=s3://backups/tls'];
    // In a Job, the variable is set even if the Secret has no ca.crt.
    const caFile = join(cluster.folder, 'ca.crt');
    env['NODE_EXTRA_CA_CERTS'] = caFile;
    cleanups.push(() => Reflect.deleteProperty(env, 'NODE_EXTRA_CA_CERTS'));
    expect(await startJob(cluster, 'backup', ...flags).result).toMatchObject({
      reason: 'StorageUnavailable',
      message: expect.stringContaining('ca.crt of the Secret'),
    });
    writeFileSync(caFile, authority.cert);
    expect(await startJob(cluster, 'backup', ...flags).result).toMatchObject({ ok: true });
  });

  it('remove what they have uploaded on SIGTERM', async () => {
    const cluster = newCluster('first');
    await cluster.start();
    const endpoint = await proxy(
      (call) =>
        call.startsWith('GET /backups/terminated/counters.bin') && job.child.kill('SIGTERM'),
    );
    const flags = [
      `--conf=${cluster.conf}`,
      `--s3-endpoint=${endpoint}`,
      '--to=s3://backups/terminated',
    ];
    const job = startJob(cluster, 'backup', ...flags);
    expect(await job.result).toMatchObject({
      ok: false,
      message: expect.stringContaining('interrupted'),
    });
    expect(await keysIn('terminated')).toEqual([]);
  });
});
