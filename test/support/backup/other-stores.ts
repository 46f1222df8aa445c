// Real S3 servers besides the default one, each with one node and the empty bucket `backups`.
import { S3 } from '@aws-sdk/client-s3';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { leasePorts } from '../network/port-lease.ts';
import { S3Server } from './s3-server.ts';

type Variables = Readonly<Record<string, string>>;

/** Starts a server that stops with `resources`, and returns the variables with which programs use it. */
export type StartStore = (resources: AsyncDisposableStack) => Promise<Variables>;

const Bucket = 'backups';
const region = 'us-east-1';
/** In the form that Garage requires. */
const credentials = { accessKeyId: `GK${'1'.repeat(24)}`, secretAccessKey: '2'.repeat(64) };

/** Its conditional create is not atomic. */
export const startOldSeaweed: StartStore = async (resources) => {
  const program = await installed('seaweedfs=4.09', 'weed');
  return resources.use(await S3Server.start({ program })).env;
};

/** It ignores conditions. */
export const startGarage: StartStore = async (resources) => {
  const program = await installed('garage=2.2.0', 'garage');
  const ports = resources.use(leasePorts());
  const folder = await newFolder(resources);
  const env = { GARAGE_CONFIG_FILE: join(folder, 'garage.toml'), RUST_LOG: 'error' };
  const settings = [
    `metadata_dir = "${folder}/meta"`,
    `data_dir = "${folder}/data"`,
    'replication_factor = 1',
    `rpc_bind_addr = "127.0.0.1:${ports.at(1)}"`,
    `rpc_public_addr = "127.0.0.1:${ports.at(1)}"`,
    `rpc_secret = "${'3'.repeat(64)}"`,
    `s3_api = { s3_region = "${region}", api_bind_addr = "127.0.0.1:${ports.first}" }`,
  ];
  await writeFile(env.GARAGE_CONFIG_FILE, settings.join('\n'));
  launch(resources, program, ['server'], env);
  const garage = (command: string) => run(program, command.split(' '), { env });
  await untilSuccess('Garage runs', () => garage('status'));
  const [node = ''] = (await garage('node id --quiet')).split('@');
  await garage(`layout assign --zone a --capacity 1G ${node}`);
  await garage('layout apply --version 1');
  await garage(`key import --yes ${credentials.accessKeyId} ${credentials.secretAccessKey}`);
  await garage(`bucket create ${Bucket}`);
  await garage(`bucket allow --read --write --key ${credentials.accessKeyId} ${Bucket}`);
  return variablesOf(`http://127.0.0.1:${ports.first}`);
};

/** With `isLocked`, the bucket has versions and retains each for a day. */
export async function startMinio(
  resources: AsyncDisposableStack,
  isLocked = false,
): Promise<Variables> {
  const program = await installed('minio-server=2025.01.20', 'minio');
  const address = `127.0.0.1:${resources.use(leasePorts()).first}`;
  const folder = await newFolder(resources);
  launch(resources, program, ['server', '--quiet', `--address=${address}`, join(folder, 'data')], {
    HOME: folder,
    MINIO_ROOT_USER: credentials.accessKeyId,
    MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  });
  const endpoint = `http://${address}`;
  const s3 = new S3({ endpoint, region, credentials, forcePathStyle: true });
  resources.defer(() => {
    s3.destroy();
  });
  await untilSuccess('MinIO runs', () =>
    s3.createBucket({ Bucket, ObjectLockEnabledForBucket: isLocked }),
  );
  if (isLocked) {
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } } as const;
    await s3.putObjectLockConfiguration({
      Bucket,
      ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
    });
  }
  return variablesOf(endpoint);
}

/** Installs a package of conda-forge once, and returns the path of its program. */
export async function installed(pinned: string, name: string): Promise<string> {
  const prefix = resolve(import.meta.dirname, '../../../.cache', pinned.replace('=', '-'));
  const program = join(prefix, 'bin', name);
  const flags = ['--yes', '--quiet', '--override-channels', '--channel=conda-forge'];
  if (!existsSync(program))
    await run('micromamba', ['create', ...flags, `--prefix=${prefix}`, pinned]);
  return program;
}

async function newFolder(resources: AsyncDisposableStack): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'atomicraft-store-'));
  resources.defer(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

function launch(
  resources: AsyncDisposableStack,
  program: string,
  args: readonly string[],
  env: Variables,
): void {
  const child = spawn(program, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(child, 'exit');
  resources.defer(async () => {
    child.kill('SIGKILL');
    await exited;
  });
}

function untilSuccess(what: string, request: () => Promise<unknown>): Promise<void> {
  return until(
    () =>
      request().then(
        () => true,
        () => false,
      ),
    what,
    OTHER_PROCESSES,
  );
}

function variablesOf(endpoint: string): Variables {
  return {
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: region,
  };
}
