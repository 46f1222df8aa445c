import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { BUILDER_NAMES, type BuilderName } from './builder.ts';

export const DEFAULT_NAMESPACE = 'atomicraft-system';

export type DeployFlags = {
  readonly local: boolean;
  /** Image repository: a registry host and a path, without a tag. */
  readonly registry?: string;
  readonly insecureRegistry: boolean;
  readonly baseImage?: string;
  readonly builder?: BuilderName;
  readonly platform?: string;
  readonly context?: string;
  readonly namespace: string;
  readonly set: readonly string[];
  /** Absolute paths of Helm values files. */
  readonly values: readonly string[];
  /** Absolute path of the file to write instead of installing. */
  readonly manifests?: string;
};

const EXAMPLES = `
Examples (npm needs the -- before the options):
  npm run deploy -- --registry registry.example.com/team/atomicraft
  npm run deploy -- --registry registry.example.com/team/atomicraft --manifests operator.yaml
  npm run deploy               on kind, minikube, k3d or Docker Desktop
  npm run deploy -- --local    on Linux as root, without a cluster`;

/** The options that concern the builder, the registry or the user's own cluster. */
const NOT_LOCAL = [
  'registry',
  'insecureRegistry',
  'baseImage',
  'builder',
  'platform',
  'context',
  'manifests',
];

/** @throws CommanderError after printing the help or a usage error. */
export function parseDeployFlags(argv: readonly string[]): DeployFlags {
  const local = new Option('--local', 'start Kubernetes on this machine and create a cluster');
  const builder = new Option('--builder <program>', 'default: the first that works');
  const manifests = new Option('--manifests <file>', 'write manifests for kubectl apply instead');
  const command = new Command('npm run deploy --')
    .description('Builds the image from this clone and installs or upgrades the operator.')
    .option('--registry <host/name>', 'image repository to push to; not used on kind', repository)
    .option('--insecure-registry', 'let podman or buildah push without verified TLS', false)
    .option(
      '--base-image <image>',
      'image with Node 26.14 or newer; default: see deploy/Dockerfile',
    )
    .addOption(builder.choices(BUILDER_NAMES))
    .option('--platform <os/arch>', "default: the platform of the cluster's nodes")
    .option('--context <name>', 'kubeconfig context; default: the current context')
    .option('-n, --namespace <name>', 'namespace of the operator', DEFAULT_NAMESPACE)
    .option('--set <key=value>', 'value of the operator chart; repeatable', append, [])
    .option('-f, --values <file>', 'values file of the operator chart; repeatable', appendPath, [])
    .addOption(manifests.argParser(userPath).conflicts(['namespace', 'set', 'values']))
    .addOption(local.default(false).conflicts(NOT_LOCAL))
    .addHelpText('after', EXAMPLES)
    .showHelpAfterError(EXAMPLES)
    .exitOverride();
  // Without `--`, npm consumes the option and passes it in the environment.
  if (process.env['npm_config_local'] !== undefined) {
    command.error('error: npm did not pass --local to this script');
  }
  return command.parse([...argv], { from: 'user' }).opts<DeployFlags>();
}

/** Follows the reference grammar of the OCI distribution project, and requires a host. */
function repository(text: string): string {
  const [host = '', ...path] = text.split('/');
  const isHost = /^[a-zA-Z\d][a-zA-Z\d.-]*(:\d+)?$/.test(host) && /[.:]|^localhost$/.test(host);
  const isPath = path.length > 0 && path.every((part) => /^[a-z\d]([\w.-]*[a-z\d])?$/.test(part));
  if (isHost && isPath && !/[A-Z]/.test(path.join('/'))) return text;
  throw new InvalidArgumentError(
    'Expected a host and a lowercase name without a scheme or tag, such as docker.io/USER/atomicraft.',
  );
}

/** npm runs scripts in the project's root, and puts the user's folder in INIT_CWD. */
function userPath(path: string): string {
  return resolve(process.env['INIT_CWD'] ?? '.', path);
}

function append(value: string, previous: readonly string[]): readonly string[] {
  return [...previous, value];
}

function appendPath(path: string, previous: readonly string[]): readonly string[] {
  return [...previous, userPath(path)];
}
