// Backs up a cluster under load, and restores the backup.
import { describe, expect } from '@jest/globals';
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import {
  createNamespace,
  deleteNamespace,
  it,
  MINUTES,
  plugin,
  s3Location,
  setUpBackupTests,
  workload,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest, type BackupObject } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import type { Timeline } from '../support/workload.ts';
import { restoredText } from '../../../operator/api/cluster/restore-states.ts';

const COUNTERS = 200_000;
const CALLERS = 64;
/** The throughput during a backup is compared with that of this period before and after it. */
const BASELINE_MS = 10_000;
const WARM_UP_MS = 5_000;
/** Kubernetes rounds times down to seconds. */
const ROUNDING_MS = 1_000;
const resources = { limits: { memory: '1Gi' } };

const source = new ClusterUnderTest('shop');
const restored = new ClusterUnderTest('shop-new');
const backups = new BackupsUnderTest(source);

setUpBackupTests();

function print(text: string): void {
  process.stderr.write(`${text}\n`);
}

async function timed(what: string, step: () => Promise<void>): Promise<void> {
  const start = performance.now();
  await step();
  print(`${what}: ${((performance.now() - start) / 1_000).toFixed(1)} s`);
}

/** Takes a backup between two periods without one. */
async function backUp(): Promise<void> {
  await pause(WARM_UP_MS + BASELINE_MS);
  await backups.take('drill');
  await pause(ROUNDING_MS + BASELINE_MS);
}

/** Describes the period from the creation of an AtomicBackup to its completion. */
function describeImpact({ metadata, status }: BackupObject, timeline: Timeline): string {
  const from = Date.parse(metadata.creationTimestamp);
  const to = Date.parse(status?.completedAt ?? '') + ROUNDING_MS;
  const before = timeline.rate(from - BASELINE_MS, from);
  const during = timeline.rate(from, to);
  const after = timeline.rate(to, to + BASELINE_MS);
  const rates = [before, during, after].map((rate) => rate.toFixed(0)).join(' / ');
  const ratio = (during / ((before + after) / 2)).toFixed(2);
  return (
    `${metadata.name}: ${String((to - from) / 1_000)} s, writes per second before / during / after ` +
    `${rates} (${ratio}x), longest gap ${String(timeline.longestGapMs(from, to))} ms`
  );
}

describe('after the loss of a namespace under load, the operator', () => {
  it(
    'restores from the bucket every write that was acknowledged before the backup',
    async () => {
      const destination = s3Location('shop');
      await Promise.all([source, restored].map(createNamespace));
      await source.apply({
        replicas: 3,
        pod: { resources },
        backup: { destination, suspend: true },
      });
      await source.ready(3);
      await timed('write the counters', () => workload.fill(source, COUNTERS));
      const load = { first: COUNTERS, callers: CALLERS };
      const timeline = await workload.underLoad(source, load, backUp);
      const [backup] = await backups.list();
      assert(backup !== undefined);
      print(await source.kubectl('get', 'atomicbackups'));
      print(await plugin(source, 'status', source.name));
      print(describeImpact(backup, timeline));
      const promised = timeline.before(Date.parse(backup.status?.startedAt ?? ''));

      await timed('delete the namespace and its volumes', () => deleteNamespace(source));

      await timed('restore, until three members are ready', async () => {
        const bootstrap = { restoreFrom: { location: destination } };
        await restored.apply({ replicas: 3, pod: { resources }, bootstrap });
        await restored.kubectl('wait', 'ac/counters', '--for=condition=Ready', '--timeout=10m');
      });
      print(restoredText((await restored.status()).restore ?? {}));
      await timed('read every counter', () => workload.expectData(restored, promised));
      print(
        `all ${String(promised.created)} counters and ${String(promised.total)} increments ` +
          'that were acknowledged before the backup are present',
      );
      expect(promised.created).toBeGreaterThan(COUNTERS);
    },
    30 * MINUTES,
  );
});
