// The credentials of a kubeconfig that client-node lacks. It ignores `tokenFile`, and it hides the
// prompts of a credential plugin, which then waits forever.
import type { KubeConfig } from '@kubernetes/client-node';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { RequestOptions } from 'node:https';
import { env } from 'node:process';
import { isatty } from 'node:tty';
import { z } from 'zod';

type Authenticator = Parameters<KubeConfig['addAuthenticator']>[0];

/** The `exec` section of a kubeconfig's user. */
export const execSchema = z.object({
  apiVersion: z.string().optional(),
  command: z.string(),
  args: z.array(z.string()).nullish(),
  env: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
  installHint: z.string().optional(),
  interactiveMode: z.string().optional(),
  provideClusterInfo: z.boolean().optional(),
});

const credentialSchema = z.object({
  token: z.string().optional(),
  clientCertificateData: z.string().optional(),
  clientKeyData: z.string().optional(),
  expirationTimestamp: z.string().nullish(),
});

const extensionsSchema = z.array(z.object({ name: z.string(), extension: z.unknown() })).catch([]);

type Exec = z.output<typeof execSchema>;
type Credential = z.output<typeof credentialSchema>;
/** The `cluster` section of a kubeconfig. */
type Cluster = Readonly<Record<string, unknown>>;

/** Reads the token for each request, because such files are rotated. */
export function tokenFile(path: string): Authenticator {
  return authenticatorOf(() => ({ token: readFileSync(path, 'utf8').trim() }));
}

/**
 * Runs a credential plugin with the user's terminal, and again when its credential has expired.
 *
 * @see https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
 */
export function credentialPlugin(exec: Exec, cluster: Cluster): Authenticator {
  let credential: Credential | undefined;
  return authenticatorOf(() => {
    if (credential === undefined || hasExpired(credential)) credential = runPlugin(exec, cluster);
    return credential;
  });
}

function hasExpired({ expirationTimestamp }: Credential): boolean {
  return typeof expirationTimestamp === 'string' && Date.parse(expirationTimestamp) <= Date.now();
}

function authenticatorOf(current: () => Credential): Authenticator {
  return {
    isAuthProvider: () => true,
    applyAuthentication: (_user, options: RequestOptions) => {
      const { token, clientCertificateData: cert, clientKeyData: key } = current();
      if (token) Object.assign((options.headers ??= {}), { Authorization: `Bearer ${token}` });
      if (cert) Object.assign(options, { cert, key });
      return Promise.resolve();
    },
  };
}

/** Blocks, so that concurrent requests cause only one prompt. */
function runPlugin(exec: Exec, cluster: Cluster): Credential {
  const { apiVersion, command, installHint = 'install it' } = exec;
  const interactive = exec.interactiveMode !== 'Never' && isatty(0);
  if (exec.interactiveMode === 'Always' && !interactive) {
    throw new Error(`${command} needs a terminal, but standard input is none`);
  }
  const spec = { interactive, ...(exec.provideClusterInfo && { cluster: clusterInfo(cluster) }) };
  const { error, status, stdout } = spawnSync(command, exec.args ?? [], {
    encoding: 'utf8',
    stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'inherit'],
    env: {
      ...env,
      ...Object.fromEntries((exec.env ?? []).map(({ name, value }) => [name, value])),
      KUBERNETES_EXEC_INFO: JSON.stringify({ kind: 'ExecCredential', apiVersion, spec }),
    },
  });
  if (error !== undefined)
    throw new Error(`cannot run ${command}: ${error.message}; ${installHint}`);
  if (status !== 0) throw new Error(`${command} failed; log in again`);
  try {
    return z.object({ status: credentialSchema }).parse(JSON.parse(stdout)).status;
  } catch {
    // The parser's message would quote the output, which may hold a token.
    throw new Error(`${command} printed no ExecCredential; check the user's exec section`);
  }
}

function clusterInfo({ extensions, ...settings }: Cluster): Cluster {
  const own = extensionsSchema
    .parse(extensions)
    .find(({ name }) => name === 'client.authentication.k8s.io/exec');
  return { ...settings, config: own?.extension };
}
