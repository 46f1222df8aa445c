import { describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../../../operator/api/cluster/cluster-spec.ts';
import { backupJob, type BackupTask } from '../../../../operator/jobs/kinds/backup-job.ts';
import { reportedLocation } from '../../../../operator/resources/backup-location.ts';
import { selectorLabels } from '../../../../operator/api/names.ts';
import {
  RESTRICTED_CONTAINER,
  restrictedPod,
} from '../../../../operator/resources/pod-security.ts';
import { podTemplate } from '../../../../operator/resources/stateful-set.ts';

type Named = { readonly name: string; readonly value?: string };
type Template = {
  readonly metadata: { readonly labels: object };
  readonly spec: {
    readonly volumes: readonly Named[];
    readonly containers: readonly [
      { readonly args: readonly string[]; readonly env: readonly Named[] },
    ];
  };
};

const S3 = { url: 's3://bucket/daily/', endpoint: 'https://s3.example', secretName: 'keys' };

function templateOf(task: Partial<BackupTask> = {}, clusterSpec: object = {}): Template {
  const spec = atomicClusterSpecSchema.parse(clusterSpec);
  const cluster = { namespace: 'demo', name: 'c', spec };
  const template = podTemplate({ ...cluster, image: 'servers:1' });
  const owner = { apiVersion: 'v1', kind: 'AtomicBackup', name: 'b', uid: '1' };
  const defaults = {
    job: 'job',
    owner,
    image: 'servers:1',
    tls: undefined,
    clusterId: 'id',
    writerId: 'uid',
    keep: { count: 3 },
  };
  const job = backupJob(
    { ...cluster, template },
    { ...defaults, destination: { s3: S3 }, ...task },
  );
  const built: unknown = job.spec.template;
  return built as Template;
}

describe('the pod of a backup Job', () => {
  it.each([
    ['Cluster', 'c.demo.svc:8100'],
    ['Local', 'c-leader.demo.svc:8100'],
  ])('reaches the members from any node with internalTrafficPolicy %s', (policy, value) => {
    const { spec } = templateOf({}, { service: { internalTrafficPolicy: policy } });
    expect(spec.containers[0].env).toContainEqual({ name: 'ATOMIC_CONF', value });
  });

  it('runs the backup command as restricted as a member, but is not selected as one', () => {
    const { metadata, spec } = templateOf();
    expect(spec.containers[0].args.join(' ')).toBe(
      'client admin backup --into=s3://bucket/daily --cluster-id=id ' +
        '--mib-per-second=4 --timeout-ms=7200000 --keep=3 --termination-log=/dev/termination-log',
    );
    expect(spec).toMatchObject({
      serviceAccountName: 'c',
      automountServiceAccountToken: false,
      securityContext: restrictedPod(false),
      containers: [{ securityContext: RESTRICTED_CONTAINER }],
    });
    expect(metadata.labels).not.toMatchObject(selectorLabels('c'));
  });

  it.each([
    [undefined, undefined],
    [
      { memory: '128Mi', cpu: '1' },
      { memory: '512Mi', cpu: '1' },
    ],
    [{ memory: '2Gi' }, { memory: '2Gi' }],
  ])('has enough memory if the limits of a member are %j', (ofMember, limits) => {
    const [container] = templateOf({}, { pod: { resources: { limits: ofMember } } }).spec
      .containers;
    const requests = { cpu: '200m', memory: '256Mi' };
    expect(container).toHaveProperty('resources', { requests, ...(limits && { limits }) });
  });

  it.each(['100m', 0.1])('requests no more CPU than the limit %j', (cpu) => {
    const { spec: pod } = templateOf({}, { pod: { resources: { limits: { cpu } } } });
    expect(pod.containers[0]).toHaveProperty('resources.requests.cpu', '100m');
  });

  it('takes only the documented keys from the Secret', () => {
    const [container] = templateOf().spec.containers;
    const fromSecret = container.env
      .filter((one) => JSON.stringify(one).includes('secretKeyRef'))
      .map(({ name }) => name);
    expect(fromSecret).toEqual(['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN']);
    expect(container).not.toHaveProperty('envFrom');
  });

  it("has the server's variables, before its own and except those that choose the storage", () => {
    const env = [
      { name: 'HTTPS_PROXY', valueFrom: { secretKeyRef: { name: 'proxy', key: 'url' } } },
      { name: 'AWS_ENDPOINT_URL_S3', value: 'https://elsewhere.example' },
      { name: 'CPUS', valueFrom: { resourceFieldRef: { containerName: 'server' } } },
    ];
    const override = { spec: { containers: [{ name: 'server', env }] } };
    const [container] = templateOf({}, { podTemplate: override }).spec.containers;
    const names = container.env.map(({ name }) => name);
    expect(names.slice(0, 3)).toEqual(['POD_NAME', 'HTTPS_PROXY', 'ATOMIC_CONF']);
    expect(names).toEqual([...new Set(names)]);
  });

  it('sets the endpoint only for S3, so that a web identity token still goes to STS', () => {
    const [{ env }] = templateOf().spec.containers;
    expect(env.filter(({ name }) => name.startsWith('AWS_ENDPOINT'))).toEqual([
      { name: 'AWS_ENDPOINT_URL_S3', value: S3.endpoint },
    ]);
  });

  it('keeps the hourly and daily backups', () => {
    const [{ args }] = templateOf({ keep: { count: 3, daily: 31 } }).spec.containers;
    expect(args.join(' ')).toContain('--keep=3 --keep-hourly=0 --keep-daily=31');
  });

  it('requests the encryption with flags, which no version ignores', () => {
    const destination = { s3: { ...S3, encryption: 'aws:kms', kmsKeyID: 'alias/a' } } as const;
    const [{ args }] = templateOf({ destination }).spec.containers;
    expect(args.join(' ')).toContain('--s3-encryption=aws:kms --s3-kms-key-id=alias/a');
  });

  it('escapes references to variables', () => {
    const destination = { s3: { ...S3, region: '$(A)' } };
    const [{ args, env }] = templateOf({ clusterId: '$(B)', destination }).spec.containers;
    expect(args).toContain('--cluster-id=$$(B)');
    expect(env).toContainEqual({ name: 'AWS_REGION', value: '$$(A)' });
  });

  it("presents the members' certificate", () => {
    const { spec } = templateOf({ tls: { secretName: 'members', mode: 'require' } });
    expect(spec.volumes).toMatchObject([{}, { secret: { secretName: 'members' } }, {}]);
    expect(spec.containers[0].env).toContainEqual({ name: 'ATOMIC_TLS_MODE', value: 'require' });
  });

  it("runs on the members' nodes, even where each node may have only one member", () => {
    const placement = {
      nodeSelector: { pool: 'storage' },
      tolerations: [{ key: 'storage', operator: 'Exists' }],
      affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } },
    };
    const disruption = { spread: { hosts: 'Required' } };
    const { spec } = templateOf({}, { pod: placement, disruption });
    expect(spec).toMatchObject(placement);
    expect(spec).not.toHaveProperty('affinity.podAntiAffinity');
  });
});

describe('the location that a Job reports', () => {
  const volume = { claimName: 'archive' };

  it.each([
    [{ s3: S3 }, 's3://bucket/daily/id/1', { s3: { ...S3, url: 's3://bucket/daily/id/1' } }],
    [{ volume }, '/backup/id/1', { volume: { ...volume, path: 'id/1' } }],
    [{ volume }, '/backup', { volume }],
    [{ s3: S3 }, 's3://bucket/daily2/id/1', undefined],
    [{ s3: S3 }, `s3://bucket/daily/${'a'.repeat(512)}`, undefined],
    [{ volume }, '/backup/../data', undefined],
  ])(
    'is converted only if it is valid and within the destination: %#',
    (parent, text, expected) => {
      expect(reportedLocation(parent, text)).toEqual(expected);
    },
  );
});
