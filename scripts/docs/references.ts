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

/** Stands in for terminals and connections, which only a running command uses. */
const UNUSED = {} as never;

/** Returns the path and the text of each page in `FOLDER`. */
export function generatedReferences(): [string, string][] {
  const pages = {
    atomic: commandReference(
      programOf(UNUSED, []),
      'See also [Configuration](../configuration.md#clients), for credentials and shell completion.',
    ),
    'atomic-server': commandReference(
      commandOf({ ...SERVER_PROGRAM, version: '' }),
      'See also [Configuration](../configuration.md), for the YAML file and the form of a peer ID.',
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
