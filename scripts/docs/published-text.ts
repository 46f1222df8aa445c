// What the documents say in a release. A passage that is true only while nothing is published stands
// between `<!-- unpublished:NAME -->` and `<!-- /unpublished -->`, and its replacement is here.

export type Publisher = {
  /** Such as `https://github.com/OWNER/REPOSITORY`. */
  readonly repositoryUrl: string;
  /** The path that holds the image and the charts, such as `ghcr.io/OWNER`. */
  readonly registry: string;
  /** Without a leading `v`. */
  readonly version: string;
  readonly hasNpm: boolean;
  readonly hasPypi: boolean;
};

const PASSAGE = /<!-- unpublished:(\S+) -->(.*?)<!-- \/unpublished -->/gs;

export function goModuleOf({ repositoryUrl }: Publisher): string {
  return `${repositoryUrl.replace(/^\w+:\/\//, '')}/client/go`;
}

/**
 * Replaces the marked passages of a document. Keeps those about a registry that the publisher skips.
 *
 * @throws Error if a passage has an unknown name.
 */
export function publishedText(markdown: string, publisher: Publisher): string {
  const replacements = replacementsFor(publisher);
  return markdown.replaceAll(PASSAGE, (_, name: string, passage: string) => {
    if (!Object.hasOwn(replacements, name)) {
      throw new Error(`the passage "${name}" is unknown; add it to scripts/docs/published-text.ts`);
    }
    return replacements[name] ?? passage.trim();
  });
}

function replacementsFor(publisher: Publisher): Readonly<Record<string, string | undefined>> {
  const { repositoryUrl, registry, version, hasNpm, hasPypi } = publisher;
  const chart = (name: string) => `oci://${registry}/charts/${name} --version ${version}`;
  const operator = `helm install atomic-operator ${chart('atomic-operator')} -n atomicraft-system --create-namespace --wait`;
  const cluster = `helm install counters ${chart('atomic-cluster')} --wait`;
  const docker = `docker run --rm -p 127.0.0.1:8300:8300 -p 127.0.0.1:8400:8400 -p 127.0.0.1:6379:6379 ${registry}/atomicraft:${version} server --dev`;
  const npm = (name: string) => `npm install ${name}@${version}`;
  const go = `go get ${goModuleOf(publisher)}@v${version}`;
  const pip = `pip install atomicraft==${version}`;
  const clients = [...(hasNpm ? [npm('atomicraft-client')] : []), go, ...(hasPypi ? [pip] : [])];
  const server = shell(
    npm('atomicraft'),
    'node_modules/.bin/atomic-server --dev',
    'node_modules/.bin/atomic add page-views    # in another terminal',
  );
  return {
    install: paragraphs(
      '## Install',
      'The operator, on Kubernetes:',
      shell(operator),
      'One server for development, without TLS or passwords:',
      shell(docker),
      'The client for your language:',
      shell(...clients),
    ),
    charts: paragraphs(
      'The published charts name the published image, so they need no values and no clone:',
      shell(operator, cluster),
      `The [release](${repositoryUrl}/releases/tag/v${version}) also has the files that are described below.`,
    ),
    'operator-chart': shell(operator, 'helm test atomic-operator -n atomicraft-system'),
    'cluster-chart': shell(
      `${cluster} --set storage.size=10Gi --set test.image=${registry}/atomicraft:${version}`,
      'helm test counters',
    ),
    'npm-server': hasNpm
      ? paragraphs('With Node 26.14 or newer, start a group of one server:', server)
      : undefined,
    'npm-client': hasNpm ? shell(npm('atomicraft-client')) : undefined,
    'npm-raft': hasNpm
      ? shell('mkdir ~/counters && cd ~/counters', 'npm init -y', npm('atomicraft-raft'))
      : undefined,
    go: shell(go),
    python: hasPypi ? shell(pip) : undefined,
    omit: '',
  };
}

function paragraphs(...texts: readonly string[]): string {
  return texts.join('\n\n');
}

function shell(...commands: readonly string[]): string {
  return ['```sh', ...commands, '```'].join('\n');
}
