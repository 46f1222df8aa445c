import { describe, expect, it } from '@jest/globals';
import type { RecoveryPlan } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { targetFlagsText } from '../../../../../operator/plugin/kube/connection.ts';
import { recoveryText } from '../../../../../operator/plugin/recover/recovery-text.ts';
import type { RecoveryObject } from '../../../../../operator/recovery/recovery-object.ts';
import { HASH, NOW, planOf, replica } from '../../../../support/operator/recovery-observations.ts';

type Status = NonNullable<RecoveryObject['status']>;

const CLUSTER = {
  metadata: { namespace: 'ns', name: 'c' },
  status: {
    members: [0, 1, 2].map((ordinal) => ({
      name: `c-${String(ordinal)}`,
      votes: true,
      role: 'Follower' as const,
      state: 'Unreachable' as const,
    })),
  },
};

function textOf(
  status: Status,
  spec: RecoveryObject['spec'] = { clusterName: 'c' },
  cluster: Parameters<typeof recoveryText>[1] = CLUSTER,
): string {
  const metadata = { namespace: 'ns', name: 'c-recovery-1' };
  const renderContext = { targetFlags: '-n ns', nowMs: Date.parse(NOW), disks: false };
  return recoveryText({ metadata, spec, status }, cluster, renderContext);
}

describe('the next steps', () => {
  const available = (status: 'True' | 'False') => ({
    ...CLUSTER,
    status: {
      conditions: [
        { type: 'Available', status, reason: 'r', message: '', lastTransitionTime: NOW },
      ],
    },
  });

  it('suggest only waking a hibernating cluster, whatever the recovery state', () => {
    const hibernating = { ...CLUSTER, spec: { hibernate: true } };
    const text = textOf({ state: 'ReadOnly' }, undefined, hibernating);
    expect(text).toContain('kubectl atomic wake c -n ns');
    expect(text).not.toContain('reopen');
  });

  it('are omitted for a finished recovery, unless the cluster is unavailable', () => {
    for (const state of ['Completed', 'Aborted'] as const) {
      expect(textOf({ state }, undefined, available('True'))).not.toContain('Next steps:');
      expect(textOf({ state }, undefined, available('False'))).toContain('Next steps:');
    }
  });
});

const planned = (plan: Partial<RecoveryPlan>): string =>
  textOf({ state: 'Planned', plan: planOf(2, plan) });

/** Returns the text of the named row, unwrapped into one line. */
function row(text: string, name: string): string | undefined {
  const lines = text.replaceAll(/\n {4,}(?! *kubectl)/g, ' ').split('\n');
  return lines
    .find((line) => line.startsWith(`  ${name}  `))
    ?.slice(name.length + 2)
    .trim();
}

describe('the numbers that a plan can repeat', () => {
  const sequences = 'protected: default/orders';
  const lossy = { sequences, kept: { ...planOf(2).kept, what: 'Unknown' as const } };

  it('are explained without sequences and raises to a cluster that has none', () => {
    expect(planned(lossy)).not.toMatch(/sequence|raise/);
    expect(row(planned(lossy), 'repeated numbers')).toContain('issues their numbers again');
  });

  it('exclude the protected sequences', () => {
    const spec = { sequences: [{ keyspace: 'default', prefix: 'orders', step: 1000 }] };
    const status = { state: 'Planned' as const, plan: planOf(2, lossy) };
    expect(row(textOf(status, undefined, { ...CLUSTER, spec }), 'sequences')).toBe(sequences);
  });
});

describe('the data loss of a plan', () => {
  it('is none when the disks prove it', () => {
    expect(row(planned({ kept: { what: 'Everything' } }), 'possible data loss')).toBe(
      'none; every acknowledged write is kept',
    );
  });

  it('is bounded by the time up to which all writes are kept', () => {
    const kept = { what: 'UpTo', index: 90, seenAt: '2026-05-01T09:48:30Z' } as const;
    expect(row(planned({ kept }), 'possible data loss')).toBe(
      'writes acknowledged after 2026-05-01T09:48:30Z (11m30s ago) that reached only the other members; all earlier writes are kept',
    );
  });

  it("is the operator's description when it has no bound", () => {
    const loss = 'at least 12 entries up to index 112 (observed at noon) are lost';
    expect(row(planned({ kept: { what: 'Unknown' }, loss }), 'possible data loss')).toBe(loss);
  });

  it('is followed by the number of unacknowledged entries that take effect', () => {
    expect(row(planned({ uncommitted: 3 }), 'also kept')).toBe(
      '3 log entries that may never have been acknowledged',
    );
    expect(row(planned({}), 'also kept')).toBeUndefined();
  });
});

describe('a recovery', () => {
  const accepted = { clusterName: 'c', approvedPlanHash: HASH };

  it.each([
    { state: 'SafetyCopy', command: 'abort' },
    { state: 'Resetting', command: 'rollback' },
    { state: 'Verifying', command: 'rollback' },
    { state: 'Failed', command: 'plan' },
  ] as const)('in state $state suggests $command', ({ state, command }) => {
    const text = textOf({ state, plan: planOf(2), message: 'in progress' }, accepted);
    expect(text).toContain('c-recovery-1 is ');
    expect(text).toContain('\nin progress\n');
    expect(text.split('\n').at(-1)).toBe(`    kubectl atomic recover ${command} c -n ns`);
    expect(text).not.toContain('Try these first');
    expect(text).not.toContain('must be approved before');
  });

  it.each(['Reopened', 'Rejoining', 'Completed'] as const)(
    'in state %s suggests no command',
    (state) => {
      expect(textOf({ state, plan: planOf(2) }, accepted)).not.toContain('kubectl');
    },
  );

  it('without any readable disk does not suggest giving up all members', () => {
    const message = 'no disk of a member could be read';
    const replicas = [0, 1, 2].map((ordinal) => replica(ordinal, 'Silent'));
    const text = textOf({ state: 'Incomplete', message, replicas });
    expect(text).toContain('\nno disk of a member could be read\n');
    expect(text).toContain('  - bring c-2 back');
    expect(text).not.toContain('kubectl');
  });

  it('keeps the earlier acceptMissing members in the suggested command', () => {
    const message = 'c-2 was not read';
    const replicas = [replica(0, 'Read'), replica(1, 'Lost'), replica(2, 'Silent')];
    const spec = { clusterName: 'c', acceptMissing: ['c-1'] };
    expect(textOf({ state: 'Incomplete', message, replicas, missing: ['c-2'] }, spec)).toContain(
      'kubectl atomic recover plan c -n ns --accept-missing c-1,c-2',
    );
  });

  it('with rejected survivors suggests letting the operator choose', () => {
    const message = 'c-1 cannot be a survivor: its disk is gone';
    const rejected = { type: 'Planned', status: 'False', reason: 'Rejected', message } as const;
    const conditions = [{ ...rejected, observedGeneration: 1, lastTransitionTime: NOW }];
    const text = textOf({ state: 'Incomplete', message, conditions });
    expect(text).toContain(message);
    expect(text).toContain('kubectl atomic recover plan c -n ns --survivors all');
  });
});

it('quotes the connection flags in suggested commands', () => {
  expect(targetFlagsText({ namespace: 'ns' })).toBe('-n ns');
  expect(
    targetFlagsText({ namespace: 'ns', context: 'admin@prod', kubeconfig: "/home/ada/it's mine" }),
  ).toBe(String.raw`-n ns --context admin@prod --kubeconfig '/home/ada/it'\''s mine'`);
});
