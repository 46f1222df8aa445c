import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { userSecretValues } from '../../../operator/users/user-secret.ts';
import { memberCertificateName } from '../../../operator/resources/tls.ts';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { issuedByOperator } from '../../support/network/issued-certificate.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { run, type Command } from '../programs.ts';

/** The maximum of the programs' quota, which they do not reach by themselves. */
export const QUOTA_MAX = 1_000_000_000n;

const CLUSTER = { namespace: 'demo', name: 'counters' };
const PASSWORD = 'hunter2 +%@:/é';
const KILLS = 5;

/** Three members with the operator's certificate and a user, as in a default cluster. */
export class SecureGroup implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  /** The `url` of the user's Secret, with the members in place of the Service. */
  readonly url: string;
  readonly client: AtomicClient;

  private constructor(cluster: ClusterProcess, url: string) {
    this.cluster = cluster;
    this.url = url;
    this.client = connect({ url, timeoutMs: 60_000 });
  }

  static async start(): Promise<SecureGroup> {
    const file = (name: string): string => join(cluster.folder, name);
    const cluster: ClusterProcess = new ClusterProcess({
      size: 3,
      flagsOf: () => [
        `--users_file=${file('users')}`,
        `--auth_secret_file=${file('secret')}`,
        `--tls_path=${file('tls')}`,
        `--tls_peer_names=${memberCertificateName(CLUSTER)}`,
      ],
    });
    const tls = await issuedByOperator(CLUSTER.name);
    writeTlsFolder(file('tls'), tls);
    writeFileSync(file('secret'), 'the secret of the administrator');
    await writeUsersFile(file('users'), [{ name: 'shop', password: PASSWORD }]);
    await cluster.start();
    const authority = { pem: tls.ca, isComplete: true };
    const endpoint = { ...CLUSTER, hasResp: true, hasTls: true, authority };
    const { url = '' } = userSecretValues('shop', { key: 'a', password: PASSWORD }, endpoint);
    return new SecureGroup(cluster, url.replace(/@[^?]*/, `@${cluster.conf}`));
  }

  /**
   * Kills five leaders while a program charges the quota `key`, and then uses up the quota, which
   * ends the program. Expects that it was charged exactly what it has admitted.
   *
   * @returns the sum of the numbers in the program's lines `LABEL NUMBER`.
   */
  async expectExactQuota(
    key: string,
    [program, ...args]: Command,
  ): Promise<(label: string) => bigint> {
    const { cluster, client } = this;
    const ended = run(program, args);
    using _program = { [Symbol.dispose]: () => void ended.child.kill('SIGKILL') };
    const endsEarly = ended.then(({ stdout }) => Promise.reject(new Error(`it ended: ${stdout}`)));
    const progress = async (): Promise<void> => {
      const goal = (await client.get(key)) + 50n;
      const charged = cluster.until('it charges', async () => (await client.get(key)) > goal);
      await Promise.race([charged, endsEarly]);
    };
    await progress();
    for (let kills = 0; kills < KILLS; kills++) {
      const leader = await cluster.leader();
      await cluster.kill(leader);
      cluster.restart(leader);
      await cluster.serving(leader);
      await progress();
    }
    await client.add(key, QUOTA_MAX);
    const lines = [...(await ended).stdout.matchAll(/^(\w+) (\d+)$/gm)];
    const sumOf = (label: string): bigint =>
      lines.reduce((sum, [, name, count = 0]) => (name === label ? sum + BigInt(count) : sum), 0n);
    expect((await client.get(key)) - QUOTA_MAX).toBe(sumOf('admitted'));
    return sumOf;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.cluster.stop();
  }
}
