// Checks the commands that `npm run deploy` runs, with stand-ins for the programs. The real programs
// run in test/cluster/long/deploy.test.ts and test/long/local-deploy.test.ts.
import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { packageVersion } from '../../common/process/version.ts';
import {
  RecordedPrograms,
  type Outcome,
  type Responses,
} from '../support/processes/recorded-programs.ts';

const SCRIPT = resolve(import.meta.dirname, '../../scripts/deploy.ts');
const REPOSITORY = 'registry.example/team/atomicraft';
const REGISTRY = `--registry=${REPOSITORY}`;
const TAG = `${packageVersion()}-aaaaaaaaaaaa`;
const IMAGE = `${REPOSITORY}:${TAG}`;
/** Matches the calls that build or change something. */
const EXPENSIVE = /^npm |^\w+ (build|push|load) |^helm (?!.*--dry-run).*upgrade/;

const fail = (message: string): string => `echo '${message}' >&2; exit 1`;
const NO_DAEMON = { '*': fail('Cannot connect to the Docker daemon') };

function builder(responses: Responses = {}, digit = 'a'): Responses {
  const id = `sha256:${digit.repeat(64)}`;
  return {
    'pull *': fail('manifest unknown'),
    'build *': `for a; do case $a in --iidfile=*) echo ${id} >"\${a#*=}";; esac; done`,
    ...responses,
  };
}

function kubectl(responses: Responses = {}, context = 'production'): Responses {
  return { 'config current-context': `echo ${context}`, ...responses };
}

function machine(changes: Readonly<Record<string, Responses | undefined>> = {}): RecordedPrograms {
  const helm = { 'version *': 'echo v4.2.0' };
  return new RecordedPrograms({ npm: {}, docker: builder(), kubectl: kubectl(), helm, ...changes });
}

function deploy(programs: RecordedPrograms, ...args: readonly string[]): Promise<Outcome> {
  return programs.runNode([SCRIPT, ...args]);
}

describe('with a registry', () => {
  it('names the context first, then builds, pushes and installs into that context', async () => {
    using programs = machine({ kubectl: kubectl({ '*get nodes*': 'echo arm64 arm64' }) });
    const { code, output } = await deploy(
      programs,
      REGISTRY,
      '--base-image=mirror/node',
      '--set=workers=2',
    );
    expect(output).toMatch(/^Kubernetes context: production\n/);
    expect(code).toBe(0);
    const [bundle, build, push, install, ...others] = programs.calls(EXPENSIVE);
    expect(bundle).toContain('build -- image-files');
    expect(build).toMatch(/^docker build --file=deploy\/Dockerfile --target=prebuilt /);
    expect(build).toContain('--build-arg=NODE_IMAGE=mirror/node --platform=linux/arm64');
    expect(push).toBe(`docker push ${IMAGE}`);
    expect(install).toMatch(/^helm --kube-context=production upgrade --install atomic-operator /);
    expect(install).toContain('--reset-then-reuse-values --set=workers=2');
    expect(install).toContain(`image.repository=${REPOSITORY} --set-string=image.tag=${TAG}`);
    expect(others).toEqual([]);
    expect(programs.calls(/^kubectl (?!config|--context=production )/)).toEqual([]);
  });

  it.each([
    ['podman', { podman: builder(), buildah: builder() }],
    ['buildah', { buildah: builder() }],
  ])('uses %s if docker has no daemon', async (name, builders) => {
    using programs = machine({ docker: NO_DAEMON, ...builders });
    expect(await deploy(programs, REGISTRY)).toMatchObject({ code: 0 });
    expect(programs.calls(/ push /)).toEqual([`${name} push ${IMAGE}`]);
  });

  it.each([[['--registry=localhost:5000/a']], [[REGISTRY, '--insecure-registry']]])(
    'does not verify TLS with %j',
    async (args) => {
      using programs = machine({ podman: builder() });
      await deploy(programs, '--builder=podman', ...args);
      expect(programs.calls(/^podman push --tls-verify=false /)).toHaveLength(1);
    },
  );

  it('installs changed code under a new tag, and prints how to update the clusters', async () => {
    const clusters = { '*get atomicclusters*': `echo shop counters ${TAG}` };
    using programs = machine({ kubectl: kubectl(clusters) });
    expect((await deploy(programs, REGISTRY)).output).not.toContain('patch');
    programs.set('docker', builder({}, 'b'));
    const { output } = await deploy(programs, REGISTRY);
    const tag = `${packageVersion()}-bbbbbbbbbbbb`;
    expect(programs.calls(EXPENSIVE).at(-1)).toContain(`image.tag=${tag}`);
    expect(output).toContain(
      `kubectl -n shop patch ac/counters --type=merge -p '{"spec":{"version":"${tag}"}}'`,
    );
  });

  it('writes manifests without kubectl, Helm or a cluster', async () => {
    using programs = machine({ kubectl: undefined, helm: undefined });
    expect(await deploy(programs, REGISTRY, '--manifests=out.yaml')).toMatchObject({ code: 0 });
    const manifests = readFileSync(join(programs.folder, 'out.yaml'), 'utf8');
    expect(manifests).toContain(`image: ${IMAGE}\n`);
    expect(manifests).not.toContain('registry.invalid');
    expect(programs.calls(/ push /)).toEqual([`docker push ${IMAGE}`]);
  });

  it('does not install after a denied push', async () => {
    const denied = fail('denied: requested access to the resource is denied');
    using programs = machine({ docker: builder({ 'pull *': denied, 'push *': denied }) });
    const { code, output } = await deploy(programs, REGISTRY);
    expect(code).toBe(1);
    expect(output).toContain('docker login registry.example');
    expect(programs.calls(EXPENSIVE).at(-1)).toBe(`docker push ${IMAGE}`);
  });

  it('reports an image that the nodes cannot pull', async () => {
    const waiting = { reason: 'ImagePullBackOff', message: '401 Unauthorized' };
    const status = { containerStatuses: [{ state: { waiting } }] };
    const pods = JSON.stringify({ items: [{ spec: { containers: [{ image: IMAGE }] }, status }] });
    const responses = { '*rollout*': fail('timed out'), '*get pods*': `echo '${pods}'` };
    using programs = machine({ kubectl: kubectl(responses) });
    const { code, output } = await deploy(programs, REGISTRY);
    expect(code).toBe(1);
    expect(output).toMatch(/401 Unauthorized[^]*image\.pullSecrets/);
  });
});

describe('on kind', () => {
  const onKind = { kubectl: kubectl({}, 'kind-dev'), kind: { 'get clusters': 'echo a; echo dev' } };

  it.each([
    [[], `localhost/atomicraft:${TAG}`],
    [[REGISTRY], IMAGE],
  ])('loads the image from docker instead of pushing it, with %j', async (args, image) => {
    using programs = machine(onKind);
    expect(await deploy(programs, ...args)).toMatchObject({ code: 0 });
    expect(programs.calls(/ (pull|push|load) /)).toEqual([
      `kind load docker-image ${image} --name=dev`,
    ]);
    expect(programs.calls(EXPENSIVE).at(-1)).toContain(`image.tag=${TAG}`);
  });

  it('does not blame a registry if a node lacks the image', async () => {
    const status = { containerStatuses: [{ state: { waiting: { reason: 'ImagePullBackOff' } } }] };
    const spec = { containers: [{ image: `localhost/atomicraft:${TAG}` }] };
    const pods = JSON.stringify({ items: [{ spec, status }] });
    const responses = { '*rollout*': fail('timed out'), '*get pods*': `echo '${pods}'` };
    using programs = machine({ ...onKind, kubectl: kubectl(responses, 'kind-dev') });
    expect((await deploy(programs)).output).toContain('A node lacks the image');
  });

  it.each(['podman', 'buildah'])('loads an archive from %s', async (name) => {
    using programs = machine({ ...onKind, docker: undefined, [name]: builder() });
    expect(await deploy(programs)).toMatchObject({ code: 0 });
    const [save, load = ''] = programs.calls(/ (push|load) /);
    const [, archive = ''] = /^kind load image-archive (\S+) --name=dev$/.exec(load) ?? [];
    const image = `localhost/atomicraft:${TAG}`;
    expect(save).toBe(`${name} push ${image} docker-archive:${archive}:${image}`);
  });
});

describe.each(['docker', 'podman', 'buildah'])('without a registry, with %s', (name) => {
  const image = `localhost/atomicraft:${TAG}`;
  const saving = builder({
    'info --format*': 'echo Docker Desktop',
    'save *': 'echo "$3" >"${2#*=}"',
    'push * docker-archive:*': 'file=${3#*:}; echo "$2" >"${file%%:*}"',
    'load|exec*': `read -r saved && [ "$saved" = ${image} ]`,
  });
  const readsArchive = `read -r saved <"$3" && [ "$saved" = ${image} ]`;
  const minikube = {
    'profile list*': `echo '{"invalid":[],"valid":[{"Name":"minikube"},{"Name":"kind-of"}]}'`,
    'image load*': readsArchive,
    'image ls*': `echo ${image}`,
  };
  const k3d = { 'cluster list*': 'echo "a   1/1"; echo "dev   1/1"', 'image *': readsArchive };
  const tools = { docker: saving, [name]: saving, minikube, k3d };
  const deployTo = (context: string, programs: RecordedPrograms, ...args: readonly string[]) =>
    deploy(programs, `--builder=${name}`, `--context=${context}`, ...args);

  it.each([
    ['kind-of', /^minikube image load \S+ --profile=kind-of$/],
    ['k3d-dev', /^k3d image import \S+ --cluster=dev$/],
  ])('loads an archive into the cluster of %s', async (context, load) => {
    using programs = machine(tools);
    expect(await deployTo(context, programs)).toMatchObject({ code: 0 });
    expect(programs.calls(/ (pull|load|import) /)).toEqual([expect.stringMatching(load)]);
    expect(programs.calls(EXPENSIVE).at(-1)).toContain('image.repository=localhost/atomicraft ');
  });

  it.each([
    ['kubeadm', 'echo docker-desktop docker://28.0.1', ['docker load']],
    [
      'kind',
      'echo desktop-control-plane containerd://2.1.3; echo desktop-worker containerd://2.1.3',
      ['desktop-control-plane', 'desktop-worker'].map(
        (node) => `docker exec --interactive ${node} ctr --namespace=k8s.io images import -`,
      ),
    ],
  ])('loads an archive into Docker Desktop with %s', async (_provisioner, nodes, loads) => {
    using programs = machine({ ...tools, kubectl: kubectl({ '*containerRuntime*': nodes }) });
    expect(await deployTo('docker-desktop', programs)).toMatchObject({ code: 0 });
    expect(programs.calls(/^docker (pull|load|exec)/)).toEqual(loads);
  });

  it('does not install if minikube silently fails to load the image', async () => {
    using programs = machine({ ...tools, minikube: { ...minikube, 'image ls*': 'echo pause' } });
    const { code, output } = await deployTo('minikube', programs);
    expect(output).toContain(`does not list ${image}`);
    expect(code).toBe(1);
    expect(programs.calls(EXPENSIVE).at(-1)).not.toMatch(/^helm /);
  });

  it('pushes instead once --registry is given', async () => {
    using programs = machine(tools);
    expect(await deployTo('minikube', programs, REGISTRY)).toMatchObject({ code: 0 });
    expect(programs.calls(/ (push|load) /)).toEqual([`${name} push ${IMAGE}`]);
  });
});

describe('before building anything', () => {
  const pull = (message: string) => ({ docker: builder({ 'pull *': fail(message) }) });

  it.each<[string, Readonly<Record<string, Responses | undefined>>, RegExp]>([
    ['no builder', { docker: NO_DAEMON }, /docker: Cannot connect.*\n.*podman: not installed/],
    ['no kubectl', { kubectl: undefined }, /Install kubectl/],
    ['no context', { kubectl: { '*': fail('current-context is not set') } }, /use-context/],
    ['no cluster', { kubectl: kubectl({ '*get*': fail('timeout') }) }, /context production/],
    ['no Helm', { helm: undefined }, /helm is not installed\nInstall Helm 4.*--manifests/],
    ['an old Helm', { helm: { '*': 'echo v3.9.4' } }, /v3\.9\.4 is too old/],
    ['invalid values', { helm: { '*upgrade*': fail('schema') } }, /values\.yaml/],
    ['mixed nodes', { kubectl: kubectl({ '*get nodes*': 'echo amd64 arm64' }) }, /--platform/],
    ['an unknown registry', pull('dial tcp: no such host'), /registry\.example is correct/],
    ['an untrusted registry', pull('x509: unknown authority'), /insecure-registries/],
    ['no login', pull('no basic auth credentials'), /docker login registry\.example/],
  ])('reports %s with a remedy', async (_name, changes, expected) => {
    using programs = machine(changes);
    const { code, output } = await deploy(programs, REGISTRY);
    expect(output).toMatch(expected);
    expect(code).toBe(1);
    expect(programs.calls(EXPENSIVE)).toEqual([]);
  });

  it.each([
    [[], 1, '--registry HOST/NAME'],
    [['--context=kind-dev'], 1, 'kind is not installed'],
    [['--context=k3d-dev'], 1, 'k3d is not installed'],
    [['--context=minikube'], 1, 'minikube is not installed'],
    [['--context=docker-desktop'], 1, 'docker uses another engine'],
    [[REGISTRY, '--manifests=missing/out.yaml'], 1, 'another file'],
    [['--registry=https://registry.example/a'], 64, 'without a scheme or tag'],
    [['--registry=registry.example/a:1'], 64, 'without a scheme or tag'],
    [['--registry=registry.example'], 64, 'a host and a lowercase name'],
    [['--local', REGISTRY], 64, 'cannot be used with'],
    [[REGISTRY, '--manifests=out.yaml', '--set=workers=2'], 64, 'cannot be used with'],
  ])('rejects the arguments %j', async (args, code, expected) => {
    using programs = machine();
    const outcome = await deploy(programs, ...args);
    expect(outcome.output).toContain(expected);
    expect(outcome.code).toBe(code);
    expect(programs.calls(EXPENSIVE)).toEqual([]);
  });

  it('does not use the current context if npm consumed --local', async () => {
    using programs = machine();
    const { output } = await programs.runNode([SCRIPT], { npm_config_local: 'true' });
    expect(output).toContain('npm run deploy -- --local');
    expect(programs.calls(/./)).toEqual([]);
  });

  it('rejects --local without root', async () => {
    using programs = machine();
    const notRoot = '--import=data:text/javascript,process.getuid=()=>1000';
    const { code, output } = await programs.runNode([notRoot, SCRIPT, '--local']);
    expect(output).toMatch(/needs (root|Linux)/);
    expect(code).toBe(1);
    expect(programs.calls(/./)).toEqual([]);
  });
});
