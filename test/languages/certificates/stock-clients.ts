// Stock clients verify a real server with the certificates that the project issues or recommends.
import { expect } from '@jest/globals';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { strictFaults } from '../../../common/security/certificate-faults.ts';
import { identityOf, type TlsParts } from '../../../common/security/tls-identity.ts';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { issuedByOperator } from '../../support/network/issued-certificate.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires, type Facility } from '../../support/requires.ts';
import {
  goTlsClient,
  javaWithLibraries,
  run,
  djangoInterpreter,
  type Command,
} from '../programs.ts';
import { guideBlock, runOpenSsl } from './guide-recipes.ts';

const HERE = 'test/languages/certificates';
const HOST = 'counters.demo.svc';

/** A program that takes a port, a host name, a CA file and a password, and prints the reply to INCR. */
type StockClient = {
  readonly name: string;
  readonly facilities: readonly Facility[];
  readonly command: () => Command | Promise<Command>;
  readonly isStrict?: boolean;
};

export const CLIENTS: readonly StockClient[] = [
  { name: 'ioredis', facilities: [], command: () => [process.execPath, `${HERE}/node/main.ts`] },
  {
    name: 'redis-py',
    facilities: ['python3'],
    command: async () => [await djangoInterpreter(), `${HERE}/python/main.py`],
    isStrict: true,
  },
  { name: 'go-redis', facilities: ['go'], command: async () => [await goTlsClient()] },
];

export const LONG_CLIENTS: readonly StockClient[] = [
  {
    name: 'Lettuce',
    facilities: ['java'],
    command: async () => [...(await javaWithLibraries()), `${HERE}/java/main.java`],
  },
];

/** A way to get a certificate for the cluster `counters` in the namespace `demo`. */
type Source = {
  readonly name: string;
  readonly create: (emptyFolder: string) => Promise<TlsParts>;
  readonly failsStrictClients?: boolean;
};

const SOURCES: readonly Source[] = [
  { name: "the operator's certificate", create: () => issuedByOperator('counters') },
  {
    name: "the guide's OpenSSL recipe",
    create: (folder) => runOpenSsl(folder, guideBlock('sh', 'openssl req')),
  },
  {
    name: 'an OpenSSL recipe whose CA has no key usage',
    create: (folder) =>
      runOpenSsl(
        folder,
        guideBlock('sh', 'openssl req').replace(/-addext keyUsage=\S*keyCertSign\S*/, ''),
      ),
    failsStrictClients: true,
  },
];

/** Declares a test for each source and client. */
export function testStockClients(clients: readonly StockClient[], sources = SOURCES): void {
  for (const source of sources) {
    for (const client of clients) {
      const isRejected = source.failsStrictClients === true && client.isStrict === true;
      const title = `${client.name} ${isRejected ? 'rejects' : 'accepts'} ${source.name}`;
      requires('openssl', ...client.facilities)(title, async () => {
        const reply = increment(source, await client.command());
        if (isRejected) await expect(reply).rejects.toThrow('key usage');
        else expect(await reply).toBe('1\n');
      });
    }
  }
}

async function increment(source: Source, [program, ...args]: Command): Promise<string> {
  const flags = ['--tls_peer_names=*.counters-peer.demo.svc'];
  const cluster = new ClusterProcess({ size: 1, resp: true, flags });
  try {
    const [folder, users] = [join(cluster.folder, 'tls'), join(cluster.folder, 'users.json')];
    flags.push(`--tls_path=${folder}`, `--users_file=${users}`);
    mkdirSync(folder);
    const parts = await source.create(folder);
    expect(strictFaults(identityOf(parts))).toHaveLength(source.failsStrictClients ? 1 : 0);
    writeTlsFolder(folder, parts);
    await writeUsersFile(users, [{ name: 'default', password: 'secret' }]);
    await cluster.start();
    const { respPort, log } = cluster.server(0);
    const { stdout } = await run(program, [
      ...args,
      String(respPort),
      HOST,
      join(folder, 'ca.crt'),
      'secret',
    ]);
    expect(readFileSync(log, 'utf8')).not.toContain('other members reject');
    return stdout;
  } finally {
    await cluster.stop();
  }
}
