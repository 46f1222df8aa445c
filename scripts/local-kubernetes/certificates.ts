import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestAuthority, type CertificateRequest, type Pem } from '../certificate-authority.ts';
import { API_SERVICE_IP, API_URL, CONTROL_PLANE_IP, type NodeAddress } from './addresses.ts';
import { PKI_FOLDER } from './paths.ts';

const LIFE_MS = 10 * 365 * 24 * 3_600_000;
const FOR_CLIENTS = { names: [], usages: ['clientAuth'] } as const;

type Certificate = CertificateRequest & {
  readonly name: string;
  /** Kubernetes takes the user from CN and the groups from O. */
  readonly subject: string;
  readonly ca?: 'ca' | 'front-ca';
};

/** Users that get a kubeconfig, with their certificates' subjects. */
const USERS: Readonly<Record<string, string>> = {
  admin: 'O=system:masters, CN=admin',
  'controller-manager': 'CN=system:kube-controller-manager',
  scheduler: 'CN=system:kube-scheduler',
  proxy: 'CN=system:kube-proxy',
  coredns: 'CN=system:coredns',
};

/** Creates the CAs, certificates and kubeconfigs. Keeps existing keys and certificates. */
export async function createCertificates(nodes: readonly NodeAddress[]): Promise<void> {
  mkdirSync(PKI_FOLDER, { recursive: true });
  await createCa('ca', 'kubernetes-ca');
  await createCa('front-ca', 'front-proxy-ca');
  createServiceAccountKey();
  for (const certificate of controlPlaneCertificates()) await sign(certificate);
  for (const node of nodes) {
    for (const certificate of nodeCertificates(node)) await sign(certificate);
    writeKubeconfig(`node-${node.name}`);
  }
  for (const name of Object.keys(USERS)) writeKubeconfig(name);
}

function controlPlaneCertificates(): readonly Certificate[] {
  const names = ['kubernetes', 'kubernetes.default', 'kubernetes.default.svc', 'localhost'];
  const ips = ['127.0.0.1', API_SERVICE_IP, CONTROL_PLANE_IP];
  return [
    {
      name: 'apiserver',
      subject: 'CN=kube-apiserver',
      names: [...names, 'kubernetes.default.svc.cluster.local', ...ips],
      usages: ['serverAuth'],
    },
    {
      name: 'apiserver-kubelet-client',
      subject: 'O=system:masters, CN=kube-apiserver-kubelet-client',
      ...FOR_CLIENTS,
    },
    {
      name: 'front-proxy-client',
      subject: 'CN=front-proxy-client',
      ...FOR_CLIENTS,
      ca: 'front-ca',
    },
    ...Object.entries(USERS).map(([name, subject]) => ({
      name,
      subject,
      ...FOR_CLIENTS,
    })),
  ];
}

function nodeCertificates({ name, ip }: NodeAddress): readonly Certificate[] {
  return [
    {
      name: `node-${name}`,
      subject: `O=system:nodes, CN=system:node:${name}`,
      ...FOR_CLIENTS,
    },
    {
      name: `kubelet-${name}`,
      subject: `CN=${name}`,
      names: [name, ip],
      usages: ['serverAuth'],
    },
  ];
}

async function createCa(name: string, commonName: string): Promise<void> {
  if (existsSync(file(`${name}.crt`))) return;
  writePem(name, await TestAuthority.create(commonName, LIFE_MS));
}

function createServiceAccountKey(): void {
  if (existsSync(file('service-accounts.pub'))) return;
  const { publicKey, privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2_048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  writeFileSync(file('service-accounts.key'), privateKey, { mode: 0o600 });
  writeFileSync(file('service-accounts.pub'), publicKey);
}

async function sign({ name, ca = 'ca', ...request }: Certificate): Promise<void> {
  if (existsSync(file(`${name}.crt`))) return;
  const issuer = new TestAuthority({
    cert: readFileSync(file(`${ca}.crt`), 'utf8'),
    key: readFileSync(file(`${ca}.key`), 'utf8'),
  });
  writePem(name, await issuer.issue({ ...request, lifeMs: LIFE_MS }));
}

function writePem(name: string, { cert, key }: Pem): void {
  writeFileSync(file(`${name}.key`), key, { mode: 0o600 });
  writeFileSync(file(`${name}.crt`), cert);
}

function writeKubeconfig(name: string): void {
  const base64 = (path: string): string => readFileSync(file(path)).toString('base64');
  const cluster = { server: API_URL, 'certificate-authority-data': base64('ca.crt') };
  const user = {
    'client-certificate-data': base64(`${name}.crt`),
    'client-key-data': base64(`${name}.key`),
  };
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name, user }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: name } }],
    'current-context': 'test',
  };
  // A kubeconfig is YAML, which is a superset of JSON.
  writeFileSync(file(`${name}.kubeconfig`), JSON.stringify(config, undefined, 2));
}

function file(name: string): string {
  return join(PKI_FOLDER, name);
}
