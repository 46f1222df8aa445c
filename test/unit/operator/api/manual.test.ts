// The manual agrees with the API: its manifests and patches are valid, and the runbook covers every reason.
import { expect, it } from '@jest/globals';
import { dumpYaml, loadYaml } from '@kubernetes/client-node';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';
import { recoverySpecSchema } from '../../../../operator/api/atomic-cluster-recovery.ts';
import { atomicClusterSpecSchema } from '../../../../operator/api/cluster/cluster-spec.ts';
import { atomicClusterStatusSchema } from '../../../../operator/api/cluster/cluster-status.ts';
import { CONDITIONS } from '../../../../operator/api/conditions/condition-reasons.ts';
import { ANNOTATIONS } from '../../../../operator/api/names.ts';
import { blocksOf, PAGES } from '../../../support/documents/readme-commands.ts';

type Sample = {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly spec?: { readonly backup?: object };
};

/** A manifest, also inside a shell command, or a part of an AtomicCluster. */
const MANIFEST =
  /(?:^apiVersion:|(?<![^])(?:metadata:|spec:(?: # of an AtomicCluster.*)?)$)[^]*?(?=^EOF|^'|(?![^]))/m;
const MERGE_PATCH = /kubectl patch ac\b.*--type=merge -p '(.*)'/g;

function samplesOf(block: string): Sample[] {
  if (block.startsWith('containers:'))
    return [{ apiVersion: 'v1', kind: 'Pod', spec: parse(block) as object }];
  const patches = block.replaceAll('\\\n', '').matchAll(MERGE_PATCH);
  return [
    ...parseAllDocuments(MANIFEST.exec(block)?.[0] ?? '').map((one) => one.toJS() as Sample),
    ...patches.map(([, patch = '']) => JSON.parse(completed(patch)) as Sample),
  ];
}

function completed(patch: string): string {
  return patch.replace("'$uid'", randomUUID()).replace('VERSION', '1.0.0');
}

const SAMPLES = PAGES.flatMap((page) =>
  blocksOf(page)
    .flatMap(samplesOf)
    .map((sample) => ({ page, sample, kind: sample.kind ?? 'AtomicCluster' })),
);
const ofKind = (...kinds: string[]) => SAMPLES.filter(({ kind }) => kinds.includes(kind));

// In these tests, parsing drops unknown fields.
it.each(ofKind('AtomicCluster'))('a spec of $page has only valid fields', ({ sample }) => {
  const destination = { s3: { url: 's3://backups' } };
  const whole = { ...sample.spec, backup: { destination, ...sample.spec?.backup } };
  expect(sample).toHaveProperty('spec');
  expect(atomicClusterSpecSchema.parse(whole)).toMatchObject(whole);
});

it.each(ofKind('AtomicClusterRecovery'))(
  'a recovery of $page has only valid fields',
  ({ sample }) => {
    expect(recoverySpecSchema.parse(sample.spec)).toMatchObject({ ...sample.spec });
  },
);

it.each(ofKind('Pod', 'NetworkPolicy'))('a $kind of $page has only known fields', ({ sample }) => {
  expect(parse(dumpYaml(loadYaml(JSON.stringify(sample))))).toEqual(sample);
});

it('the commands name conditions, annotations and status fields that exist', () => {
  const text = PAGES.flatMap(blocksOf).join('');
  const conditions = text.match(/(?<=--for=condition=)\w+/g) ?? [''];
  expect(Object.keys(CONDITIONS)).toEqual(expect.arrayContaining(conditions));
  const annotations = text.match(/(?<=kubectl annotate .*)atomicraft\.dev\/[\w-]+(?==)/g) ?? [''];
  expect(Object.values(ANNOTATIONS)).toEqual(expect.arrayContaining(annotations));
  const fields = text.match(/(?<="path": "\/status\/)\w+/g) ?? [''];
  expect(Object.keys(atomicClusterStatusSchema.shape)).toEqual(expect.arrayContaining(fields));
});

it('the runbook has a row for each reason why a cluster is not ready', () => {
  const rows = readFileSync('docs/runbooks/on-call.md', 'utf8').match(/^\|[^|]+/gm) ?? [];
  const reasons = Object.keys({ ...CONDITIONS.Ready.reasons, ...CONDITIONS.Stalled.reasons });
  const withoutRow = reasons.filter((reason) => !rows.join().includes(`\`${reason}\``));
  const namesNoFailure = ['Progressing', 'Running', 'Stalled'];
  expect(withoutRow.filter((reason) => !namesNoFailure.includes(reason))).toEqual([]);
});
