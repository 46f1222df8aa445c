import { run } from '../local-kubernetes/command.ts';
import type { BuilderName } from './builder.ts';
import { referenceText, type ImageReference } from './image-reference.ts';
import { explain, messageOf } from './terminal.ts';

export type Registry = {
  /** The program that pushes, with its own credentials, certificates and proxy settings. */
  readonly builder: BuilderName;
  readonly repository: string;
  readonly insecure: boolean;
};

const UNREACHABLE = /no such host|connection refused|i\/o timeout|no route|unreachable|dial tcp/i;
const UNTRUSTED = /x509|HTTP response to HTTPS client/i;
const NOT_LOGGED_IN = /no basic auth credentials|authentication required|invalid username/i;

/**
 * Detects an unreachable or untrusted registry and a missing login by pulling a tag that does not
 * exist. Only a push can show that the account may write to the repository.
 */
export async function checkRegistry(registry: Registry, signal: AbortSignal): Promise<void> {
  const args = ['pull', ...tlsFlags(registry), `${registry.repository}:connection-check`];
  try {
    await run(registry.builder, args, { signal });
  } catch (error) {
    signal.throwIfAborted();
    const output = messageOf(error);
    // Some registries deny access to a repository that the first push will create.
    const needsLogin = NOT_LOGGED_IN.test(output) && !/denied/i.test(output);
    if (needsLogin || UNREACHABLE.test(output) || UNTRUSTED.test(output)) {
      explain(`use the registry ${hostOf(registry)}`, remedy(registry, output))(error);
    }
  }
}

export async function pushImage(
  registry: Registry,
  image: ImageReference,
  signal: AbortSignal,
): Promise<void> {
  const name = referenceText(image);
  try {
    await run(registry.builder, ['push', ...tlsFlags(registry), name], { signal });
  } catch (error) {
    explain(`push ${name}`, remedy(registry, messageOf(error)))(error);
  }
}

/** Docker has no such flag, and accepts plain HTTP on loopback addresses. The others follow it. */
function tlsFlags(registry: Registry): readonly string[] {
  const isLoopback = /^(localhost|127(\.\d+){3})(:\d+)?$/.test(hostOf(registry));
  const skipsVerification = registry.builder !== 'docker' && (registry.insecure || isLoopback);
  return skipsVerification ? ['--tls-verify=false'] : [];
}

function remedy(registry: Registry, output: string): string {
  const { builder, repository } = registry;
  const host = hostOf(registry);
  if (UNTRUSTED.test(output)) {
    return builder === 'docker'
      ? `Install the registry's CA, or add ${host} to insecure-registries in Docker's daemon.json.`
      : "Install the registry's CA, or pass --insecure-registry.";
  }
  if (UNREACHABLE.test(output)) return `Check that ${host} is correct and that it is reachable.`;
  return `Run "${builder} login ${host}" with an account that may push to ${repository}.`;
}

function hostOf({ repository }: Registry): string {
  return repository.slice(0, repository.indexOf('/'));
}
