// kubectl merges the kubeconfig files, because client-node would choose another context than it does.
import { KubeConfig } from '@kubernetes/client-node';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, isAbsolute, join, resolve } from 'node:path';
import { env } from 'node:process';
import { z } from 'zod';
import { PluginError } from '../io/failure.ts';
import { credentialPlugin, execSchema, tokenFile } from './credentials.ts';

export type KubeconfigFlags = { readonly kubeconfig?: string; readonly context?: string };

/** A minified kubeconfig, as far as client-node does not handle it like kubectl. */
const viewSchema = z.object({
  clusters: z.tuple([z.object({ cluster: z.record(z.string(), z.unknown()) })]),
  users: z
    .array(
      z.object({
        name: z.string(),
        user: z.object({ tokenFile: z.string().optional(), exec: execSchema.optional() }),
      }),
    )
    .nullish(),
});

/**
 * Returns the configuration that kubectl uses with the same flags and environment, and the name of its
 * context. A pod without a kubeconfig uses its service account, and has no context.
 *
 * @throws PluginError if kubectl is missing or rejects the configuration.
 */
export function loadKubeconfig(flags: KubeconfigFlags): {
  readonly config: KubeConfig;
  readonly contextName?: string;
} {
  const config = new KubeConfig();
  const isDefault = (flags.kubeconfig ?? flags.context) === undefined;
  if (isDefault && env['KUBERNETES_SERVICE_HOST'] && filesOf(flags).length === 0) {
    config.loadFromCluster();
    return { config };
  }
  const view = kubectlConfig(flags, 'view', '--minify', '--flatten', '--raw', '--output=json');
  config.loadFromString(view, { onInvalidEntry: 'filter' });
  const contextName = config.getCurrentContext();
  if (config.getCurrentCluster() === null) {
    throw new PluginError(`context ${contextName} has no server; choose another with --context`);
  }
  addCredentials(config, viewSchema.parse(JSON.parse(view)), flags);
  return { config, contextName };
}

/** Follows kubectl's order: a token file, the credentials in the kubeconfig, a credential plugin. */
function addCredentials(
  config: KubeConfig,
  { clusters: [{ cluster }], users }: z.output<typeof viewSchema>,
  flags: KubeconfigFlags,
): void {
  const user = config.getCurrentUser();
  const { tokenFile: file, exec } = users?.[0]?.user ?? {};
  if (user === null) return;
  const { token, ...others } = user;
  const located = (path: string): string =>
    isAbsolute(path) ? path : resolve(folderOfUser(user.name, flags), path);
  config.users = [{ ...others, exec: undefined, ...(file === undefined && token && { token }) }];
  if (file !== undefined) {
    config.addAuthenticator(tokenFile(located(file)));
  } else if (exec !== undefined && ![token, user.certData, user.username].some(Boolean)) {
    const command = exec.command.includes('/') ? located(exec.command) : exec.command;
    config.addAuthenticator(credentialPlugin({ ...exec, command }, cluster));
  }
}

/** Relative paths start at the first file that defines the user, which kubectl's view does not name. */
function folderOfUser(name: string, flags: KubeconfigFlags): string {
  const file = filesOf(flags).find((kubeconfig) =>
    kubectlConfig({ kubeconfig }, 'get-users').split('\n').slice(1).includes(name),
  );
  return dirname(file ?? '.');
}

function filesOf({ kubeconfig }: KubeconfigFlags): readonly string[] {
  if (kubeconfig !== undefined && kubeconfig !== '') return [kubeconfig];
  const listed = env['KUBECONFIG'] ?? '';
  const files = listed === '' ? [join(homedir(), '.kube', 'config')] : listed.split(delimiter);
  return files.filter((file) => existsSync(file));
}

function kubectlConfig({ kubeconfig, context }: KubeconfigFlags, ...args: string[]): string {
  if (kubeconfig !== undefined) args.push(`--kubeconfig=${kubeconfig}`);
  if (context !== undefined) args.push(`--context=${context}`);
  const { error, status, stdout, stderr } = spawnSync('kubectl', ['config', ...args], {
    encoding: 'utf8',
  });
  if (error !== undefined) {
    throw new PluginError(
      `cannot run kubectl, which reads the kubeconfig: ${error.message}; put kubectl on your PATH`,
    );
  }
  if (status === 0) return stdout;
  throw new PluginError(
    `kubectl cannot use the kubeconfig: ${stderr.trim().replace(/^error: /, '')}; choose one with ` +
      'KUBECONFIG or --kubeconfig, and list its contexts with kubectl config get-contexts',
  );
}
