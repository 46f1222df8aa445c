import { operatorProgram } from '../../operator/flags.ts';
import { createProgram } from '../../operator/plugin/command-line.ts';
import { programOf } from '../../server/cli/command-line.ts';
import { commandOf } from '../../server/config/command-line.ts';
import { SERVER_PROGRAM } from '../../server/config/server-options.ts';
import { commandReference } from './command-reference.ts';
import { grpcReference } from './grpc-reference.ts';
import { keyRulesReference } from './key-rules-reference.ts';
import { memoryReference } from './memory-reference.ts';
import { objectsReference } from './objects-reference.ts';

const FOLDER = 'docs/reference/generated';

const ADDRESSES = `\`--url\` or \`ATOMIC_URL\` takes [a client's URL](../../guides/clients.md#connect), or addresses without a scheme.

- A URL takes precedence over \`ATOMIC_CONF\`. The flag \`--conf\` replaces the hosts of \`--url\`, and makes the command ignore \`ATOMIC_URL\`.
- With both a password and the shared secret, a counter command acts as the URL's user, unless you add \`--keyspace\`. \`atomic admin\` and \`atomic status\` use the secret.
- Without an address, a command calls the servers of \`npm start\`. A command that can lose data or repeat numbers, such as \`remove_peer\` or \`set_sequence\`, fails instead.
- A command for one member, such as \`reset_peer\` or \`backup --peer\`, calls only its \`--peer\`.`;

/** Stands in for terminals and connections, which only a running command uses. */
const UNUSED = {} as never;

/** Returns the path and the text of each page in `FOLDER`. */
export function generatedReferences(): [string, string][] {
  const pages = {
    atomic: commandReference(programOf(UNUSED, []), ADDRESSES),
    'atomic-server': commandReference(
      commandOf({ ...SERVER_PROGRAM, version: '' }),
      '[Run servers without Kubernetes](../../guides/servers.md) shows how to use these flags, also in a YAML file.',
    ),
    'atomic-operator': commandReference(
      operatorProgram(''),
      'If you install with Helm, set [the values of the chart](../../../helm/atomic-operator/README.md) instead of these flags.',
    ),
    'kubectl-atomic': commandReference(
      createProgram(UNUSED),
      'See also [how to install the plugin](../../start/kubernetes.md#the-kubectl-plugin).',
    ),
    'kubernetes-objects': objectsReference(),
    memory: memoryReference(),
    'key-rules': keyRulesReference(),
    grpc: grpcReference('gRPC API', 'atomic/v1/'),
    'grpc-admin': grpcReference('gRPC API for administration', 'raft/v1/cli'),
  };
  return Object.entries(pages).map(([name, text]) => [`${FOLDER}/${name}.md`, text]);
}
