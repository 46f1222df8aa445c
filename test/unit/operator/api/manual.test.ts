// The manual agrees with the API: its specs are valid, and the runbook covers every reason.
import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { atomicClusterSpecSchema } from '../../../../operator/api/cluster/cluster-spec.ts';
import { CONDITIONS } from '../../../../operator/api/conditions/condition-reasons.ts';
import { blocksOf, PAGES } from '../../../support/documents/readme-commands.ts';

type Sample = { readonly kind?: string; readonly spec?: { readonly backup?: object } };

/** A block that starts with a bare `spec:` is a part of an AtomicCluster. */
const SPECS = PAGES.flatMap((page) =>
  blocksOf(page)
    .filter((block) => /^(spec:\n|apiVersion:)/.test(block))
    .flatMap((block) => parseAllDocuments(block).map((document) => document.toJS() as Sample))
    .filter(({ kind = 'AtomicCluster' }) => kind === 'AtomicCluster')
    .map(({ spec = {} }) => ({ page, spec })),
);

it.each(SPECS)('a spec of $page has only valid fields', ({ spec }) => {
  const destination = { s3: { url: 's3://backups' } };
  const whole = { ...spec, backup: { destination, ...spec.backup } };
  // Parsing drops unknown fields.
  expect(atomicClusterSpecSchema.parse(whole)).toMatchObject(whole);
});

it('the runbook has a row for each reason why a cluster is not ready', () => {
  const rows = readFileSync('docs/runbooks/on-call.md', 'utf8').match(/^\|[^|]+/gm) ?? [];
  const reasons = Object.keys({ ...CONDITIONS.Ready.reasons, ...CONDITIONS.Stalled.reasons });
  const withoutRow = reasons.filter((reason) => !rows.join().includes(`\`${reason}\``));
  expect(withoutRow.sort()).toEqual(['Progressing', 'Running', 'Stalled']);
});
