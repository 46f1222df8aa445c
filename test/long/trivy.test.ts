// Runs the guide's Trivy command, and compares the findings with the guide's table.
import { expect } from '@jest/globals';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { codeBlock, shell } from '../support/documents/readme-commands.ts';
import { requires } from '../support/requires.ts';

const GUIDE = 'docs/guides/kubernetes-security.md';

type Finding = {
  readonly ID: string;
  readonly Severity: string;
  readonly CauseMetadata: { readonly Code?: { readonly Lines?: readonly { Content: string }[] } };
};
type Result = { readonly Target: string; readonly Misconfigurations?: readonly Finding[] };

/** Uses the checks that are built into Trivy, so that the result depends only on its version. */
async function scan(): Promise<readonly Result[]> {
  const cache = mkdtempSync(join(tmpdir(), 'trivy-'));
  try {
    const report = await shell(codeBlock('trivy config'), {
      TRIVY_CACHE_DIR: cache,
      TRIVY_DISABLE_TELEMETRY: 'true',
      TRIVY_FORMAT: 'json',
      TRIVY_SKIP_CHECK_UPDATE: 'true',
      TRIVY_SKIP_VERSION_CHECK: 'true',
    });
    return (JSON.parse(report) as { readonly Results?: readonly Result[] }).Results ?? [];
  } finally {
    rmSync(cache, { recursive: true });
  }
}

/** Returns the check, the severity and the first resource of the RBAC rule that caused a finding. */
function summaryOf({ ID, Severity, CauseMetadata }: Finding): string {
  const cause = (CauseMetadata.Code?.Lines ?? []).map(({ Content }) => Content).join('\n');
  return `${ID} ${Severity} ${/resources: \[(\w+)/.exec(cause)?.[1] ?? cause}`;
}

requires('trivy')('the guide explains exactly the critical and high findings', async () => {
  const results = await scan();
  // Trivy also succeeds if it has skipped a chart.
  expect(results.map(({ Target }) => Target)).toEqual(
    expect.arrayContaining([
      'atomic-cluster/templates/cluster.yaml',
      'atomic-operator/templates/deployment.yaml',
    ]),
  );
  const found = results.flatMap(({ Misconfigurations = [] }) => Misconfigurations.map(summaryOf));
  const rows = readFileSync(GUIDE, 'utf8').matchAll(/^\| (KSV-\d+) +\| (\w+) +\| `(\w+)`/gm);
  const explained = [...rows].map((row) => row.slice(1).join(' '));
  expect(found.sort()).toEqual(explained.sort());
});
