import { nodeAddress } from '../../../scripts/local-kubernetes/addresses.ts';
import { inNamespace } from '../../../scripts/local-kubernetes/network.ts';
import type { Command } from '../../languages/programs.ts';

/** The mount is private to the process, which then resolves names as a pod does. */
const WITH_RESOLVER = `
  file=$(mktemp) && printf '%s\\n' "$0" >"$file" && mount --bind "$file" /etc/resolv.conf
  rm "$file" && exec env -i "$@"`;

/**
 * Returns the command that runs a program of this machine on a node. No image has Go or Python
 * programs, but a node reaches the Services and the pods too.
 *
 * @param resolver - the text of a pod's /etc/resolv.conf.
 * @param application - may begin with `NAME=VALUE` words, which are its whole environment.
 */
export function onNodeAsPod(resolver: string, application: Command): Command {
  const command = ['unshare', '--mount', 'sh', '-ec', WITH_RESOLVER, resolver, ...application];
  const [program = '', ...args] = inNamespace(nodeAddress(1).namespace, command);
  return [program, ...args];
}
