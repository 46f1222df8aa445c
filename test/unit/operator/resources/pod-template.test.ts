import { describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../../../operator/api/cluster/cluster-spec.ts';
import type { PodSpec } from '../../../../operator/observation/kubernetes-objects.ts';
import { ordinalOf, ordinalOfPeer, peerId } from '../../../../operator/api/names.ts';
import { openMinAvailable } from '../../../../operator/resources/protection.ts';
import {
  podTemplate,
  statefulSet,
  templateHash,
} from '../../../../operator/resources/stateful-set.ts';
import { parseServerFlags } from '../../../../server/config/server-options.ts';

const CLUSTER = { namespace: 'demo', name: 'counters' };
const OWNER = { apiVersion: 'v1', kind: 'x', name: 'counters', uid: 'u' };

const source = (spec: object = {}, image = 'atomicraft:1.0.0') => ({
  ...CLUSTER,
  image,
  spec: atomicClusterSpecSchema.parse(spec),
});

describe('the pod template', () => {
  it('is unchanged from the previous release, so that an operator upgrade restarts no pod', () => {
    // Changing this hash makes every cluster roll when its operator is upgraded.
    expect(templateHash(podTemplate(source()))).toBe('1acae78d70b164db');
  });

  it.each([
    ['replicas', { replicas: 5 }],
    ['the size of volumes', { storage: { size: '2Gi' } }],
    ['how long volumes are kept', { storage: { retention: { quarantineTTL: '1h' } } }],
    ['hibernation', { hibernate: true }],
    ['users', { allowAnonymous: true, users: [{ name: 'shop', passwordSecretName: 'access' }] }],
  ])('does not change with %s', (_name, spec) => {
    expect(templateHash(podTemplate(source(spec)))).toBe(templateHash(podTemplate(source())));
  });

  it.each([
    ['the election timeout', { raft: { electionTimeout: '2s' } }],
    ['resources', { pod: { resources: { requests: { cpu: '1' } } } }],
    ['labels of pods', { pod: { labels: { team: 'a' } } }],
  ])('changes with %s', (_name, spec) => {
    expect(templateHash(podTemplate(source(spec)))).not.toBe(templateHash(podTemplate(source())));
  });

  it('disables TLS explicitly, because servers without certificates would not start otherwise', async () => {
    const spec: PodSpec = podTemplate(source()).spec;
    const [, ...flags] = spec.containers[0]?.args ?? [];
    const argv = flags.map((flag) => flag.replace('$(POD_NAME)', 'counters-0'));
    const parsed = await parseServerFlags(argv, '1.0.0');
    expect(parsed).toMatchObject({
      options: { peer: 'counters-0.demo.svc:8100:0:0', tlsMode: 'off' },
    });
  });

  it('mounts the public certificate as optional, and only once the pods use TLS', () => {
    const tls = { secretName: 'members', mode: 'require' } as const;
    const withPublic = source({ tls: { publicSecretName: 'public' } });
    const text = JSON.stringify(podTemplate({ ...withPublic, tls }));
    expect(text).toContain('"--tls_public_path=/etc/atomicraft/public-tls"');
    expect(text).toContain('"mountPath":"/etc/atomicraft/public-tls"');
    expect(text).toContain('{"secretName":"public","defaultMode":288,"optional":true}');
    expect(podTemplate(withPublic)).toEqual(podTemplate(source()));
    expect(JSON.stringify(podTemplate({ ...source({ tls: {} }), tls }))).not.toContain('public');
  });

  it('mounts the certificates of spec.tls and sets the peer names', () => {
    const tls = { secretName: 'members', mode: 'prefer' } as const;
    const text = JSON.stringify(podTemplate({ ...source(), tls }));
    expect(text).toContain('"--tls_mode=prefer","--tls_peer_names=*.counters-peer.demo.svc"');
    expect(text).toContain('{"name":"tls","secret":{"secretName":"members","defaultMode":288}}');
  });

  it('passes the certificate names of administrators and clients to the servers', () => {
    const adminNames = ['*.ops.example.net', 'root.example.net'];
    const spec = { tls: { secretName: 'members', adminNames, clientNames: ['app.example.net'] } };
    const tls = { secretName: 'members', mode: 'require' } as const;
    const text = JSON.stringify(podTemplate({ ...source(spec), tls }));
    expect(text).toContain('"--tls_admin_names=*.ops.example.net,root.example.net"');
    expect(text).toContain('"--tls_client_names=app.example.net"');
  });

  it('mounts the whole Secret with the users file, so that the kubelet updates it', () => {
    const { spec } = podTemplate(source());
    const name = 'users';
    expect(spec['volumes']).toEqual([
      expect.objectContaining({ name: 'auth' }),
      { name, secret: { secretName: 'counters-users', defaultMode: 0o440 } },
    ]);
    expect(spec['containers']).toMatchObject([
      {
        args: expect.arrayContaining([
          '--resp_port=6379',
          '--users_file=/etc/atomicraft/users/users.json',
        ]),
        ports: expect.arrayContaining([{ name: 'resp', containerPort: 6379 }]),
        volumeMounts: expect.arrayContaining([
          { name, mountPath: '/etc/atomicraft/users', readOnly: true },
        ]),
      },
    ]);
  });

  it('does not let the spec override its own labels', () => {
    const labels = { 'atomicraft.dev/cluster': 'other' };
    const template = podTemplate(source({ pod: { labels } }));
    expect(template.metadata.labels['atomicraft.dev/cluster']).toBe('counters');
  });
});

describe('the StatefulSet', () => {
  it('omits replicas, so that applying it never starts or stops a pod', () => {
    const from = source({ replicas: 5 });
    const object = statefulSet(from, podTemplate(from), {
      hash: 'h',
      owner: OWNER,
      claimSize: '1Gi',
    });
    expect(object.spec).not.toHaveProperty('replicas');
    expect(object.spec).toMatchObject({
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Retain', whenScaled: 'Retain' },
    });
  });
});

describe('the disruption budget', () => {
  it.each([
    [1, 1, 0],
    [2, 2, 2],
    [3, 3, 2],
    [4, 4, 3],
    [5, 5, 3],
    [9, 9, 5],
    [1, 3, 0],
    [2, 3, 2],
    [3, 4, 2],
    [3, 5, 2],
    [5, 9, 4],
    [5, 3, 3],
  ])('of %d voters with %d desired has minAvailable %d', (voters, replicas, kept) => {
    expect(openMinAvailable({ voters, replicas })).toBe(kept);
  });
});

describe('names', () => {
  it('map an ordinal to a peer ID and back', () => {
    for (const ordinal of [0, 1, 8]) {
      expect(ordinalOfPeer(CLUSTER, peerId(CLUSTER, ordinal))).toBe(ordinal);
    }
  });

  it.each([
    'other-0.demo.svc:8100:0:0',
    'counters-0.elsewhere.svc:8100:0:0',
    'counters-0.demo.svc:8101:0:0',
    'counters-x.demo.svc:8100:0:0',
    '10.0.0.1:8100:0:0',
  ])('of non-members have no ordinal: %s', (peer) => {
    expect(ordinalOfPeer(CLUSTER, peer)).toBeUndefined();
  });

  it.each([
    ['counters-0', 0],
    ['counters-8', 8],
    ['counters-9', undefined],
    ['counters-01', undefined],
    ['counters-leader', undefined],
    ['counters-', undefined],
    ['other-0', undefined],
  ])('of pods: %s', (name, ordinal) => {
    expect(ordinalOf('counters', name)).toBe(ordinal);
  });
});
