import {
  CreateBucketCommand,
  DeleteObjectCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { leasePorts } from '../network/port-lease.ts';

export type S3ServerOptions = {
  /** The address on which the S3 API listens. Default: 127.0.0.1. */
  readonly host?: string;
  /** The path of SeaweedFS. Default: `weed` on the PATH. */
  readonly program?: string;
  /** An IAM policy, as JSON, for `policyCredentials`. */
  readonly policy?: string;
};

/** The variables from which the AWS SDK takes its credentials. */
export type S3Credentials = {
  readonly AWS_ACCESS_KEY_ID: string;
  readonly AWS_SECRET_ACCESS_KEY: string;
};

/** Each takes two ports, for HTTP and gRPC. By default, the second would be 10,000 higher. */
const SERVICES = ['s3', 'master', 'volume', 'filer'];
const REGION = 'us-east-1';
const START_TIMEOUT_MS = 120_000;
const POLL_MS = 100;

/** A real S3 server (SeaweedFS) that checks credentials, with one empty bucket. */
export class S3Server implements AsyncDisposable {
  readonly bucket = 'backups';
  /** May do everything, including creating buckets. */
  readonly credentials = credentialsOf('admin');
  /** May only list and read. */
  readonly readOnlyCredentials = credentialsOf('reader');
  /** May do only what the option `policy` allows. */
  readonly policyCredentials = credentialsOf('limited');
  readonly #ports = leasePorts();
  /** The port of the S3 API. */
  readonly port = this.#ports.first;
  readonly endpoint: string;
  /** A client with `credentials`. */
  readonly client: S3Client;
  readonly #folder = mkdtempSync(join(tmpdir(), 'atomicraft-s3-'));
  #child: ChildProcess | undefined;

  private constructor({ host = '127.0.0.1' }: S3ServerOptions) {
    this.endpoint = `http://${host}:${this.port}`;
    this.client = new S3Client({
      endpoint: this.endpoint,
      region: REGION,
      forcePathStyle: true,
      credentials: {
        accessKeyId: this.credentials.AWS_ACCESS_KEY_ID,
        secretAccessKey: this.credentials.AWS_SECRET_ACCESS_KEY,
      },
    });
  }

  /**
   * Starts a server and waits until its bucket has accepted an object. SeaweedFS delays further
   * uploads until it has run for 15 seconds, so start it early if a test measures them.
   */
  static async start(options: S3ServerOptions = {}): Promise<S3Server> {
    const server = new S3Server(options);
    try {
      await server.#launch(options);
      await server.#prepareBucket();
      return server;
    } catch (error) {
      await server.stop();
      throw error;
    }
  }

  /** The variables with which a program uses this server. */
  get env(): Readonly<Record<string, string>> {
    return { ...this.credentials, AWS_ENDPOINT_URL: this.endpoint, AWS_REGION: REGION };
  }

  /** Kills the server and deletes its data. */
  async stop(): Promise<void> {
    this.client.destroy();
    if (this.#child !== undefined && this.#isRunning()) {
      const exited = once(this.#child, 'exit');
      this.#child.kill('SIGKILL');
      await exited;
      for (const [number, service] of SERVICES.entries()) {
        // SeaweedFS has no flag for the location of these sockets.
        rmSync(`/tmp/seaweedfs-${service}-grpc-${this.#ports.at(2 * number + 1)}.sock`, {
          force: true,
        });
      }
    }
    this.#ports[Symbol.dispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  async #launch({ host = '127.0.0.1', program = 'weed', policy }: S3ServerOptions): Promise<void> {
    const folder = this.#folder;
    const identities = [
      identityOf(this.credentials, ['Admin', 'Read', 'List', 'Write']),
      identityOf(this.readOnlyCredentials, ['Read', 'List']),
    ];
    const policies = policy === undefined ? [] : [{ name: 'limited', content: policy }];
    for (const { name } of policies)
      identities.push({ ...identityOf(this.policyCredentials, []), policyNames: [name] });
    writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities, policies }));
    const flags = [
      ...['-dir=.', '-ip=127.0.0.1', '-master.peers=none', '-master.volumeSizeLimitMB=1024'],
      ...['-volume.max=100', '-volume.minFreeSpace=0', '-filer.localSocket=filer.sock'],
      ...['-s3', '-s3.config=s3.json', `-s3.ip.bind=${host}`, '-s3.localSocket=s3.sock'],
      ...['-s3.iam=false', '-s3.port.iceberg=0'],
      ...SERVICES.flatMap((service, number) => [
        `-${service}.port=${this.#ports.at(2 * number)}`,
        `-${service}.port.grpc=${this.#ports.at(2 * number + 1)}`,
      ]),
    ];
    const log = openSync(join(folder, 'output'), 'w');
    try {
      // SeaweedFS would add the AWS variables of this process to its identities.
      const env = {
        PATH: process.env['PATH'],
        GOMAXPROCS: '2',
        // One volume instead of seven.
        WEED_MASTER_VOLUME_GROWTH_COPY_1: '1',
      };
      const args = ['-logtostderr', 'server', ...flags];
      const child = spawn(program, args, { cwd: folder, env, stdio: ['ignore', log, log] });
      await once(child, 'spawn');
      this.#child = child;
    } finally {
      closeSync(log);
    }
  }

  async #prepareBucket(): Promise<void> {
    const probe = { Bucket: this.bucket, Key: 'probe' };
    await this.#retry(() => this.client.send(new CreateBucketCommand({ Bucket: this.bucket })));
    // The first object waits for the volume server.
    await this.#retry(() => this.client.send(new PutObjectCommand({ ...probe, Body: 'probe' })));
    await this.client.send(new DeleteObjectCommand(probe));
  }

  async #retry(request: () => Promise<unknown>): Promise<void> {
    const deadline = Date.now() + START_TIMEOUT_MS;
    for (;;) {
      try {
        await request();
        return;
      } catch (cause) {
        if (!this.#isRunning() || Date.now() > deadline) {
          const output = readFileSync(join(this.#folder, 'output'), 'utf8').slice(-2_000);
          throw new Error(`SeaweedFS did not start:\n${output}`, { cause });
        }
        await setTimeout(POLL_MS);
      }
    }
  }
}

function credentialsOf(name: string): S3Credentials {
  return { AWS_ACCESS_KEY_ID: name, AWS_SECRET_ACCESS_KEY: `${name}-test-secret` };
}

function identityOf(credentials: S3Credentials, actions: readonly string[]): object {
  const { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey } = credentials;
  return { name: accessKey, credentials: [{ accessKey, secretKey }], actions };
}
