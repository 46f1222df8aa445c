import { describe, expect, it } from '@jest/globals';
import type { RecoveryPlan } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { whereText } from '../../../../../operator/plugin/kube/connection.ts';
import { recoveryText } from '../../../../../operator/plugin/recover/recovery-text.ts';
import type { RecoveryObject } from '../../../../../operator/recovery/recovery-object.ts';
import { HASH, NOW, planOf, replica } from '../../../../support/operator/recovery-looks.ts';

type Status = NonNullable<RecoveryObject['status']>;

const CLUSTER = {
  metadata: { namespace: 'ns', name: 'c' },
  status: {
    members: [0, 1, 2].map((ordinal) => ({
      name: `c-${String(ordinal)}`,
      votes: true,
      ...({ role: 'Follower', state: 'Unreachable' } as const),
    })),
  },
};

function textOf(
  status: Status,
  spec: RecoveryObject['spec'] = { clusterName: 'c' },
  cluster: Parameters<typeof recoveryText>[1] = CLUSTER,
): string {
  const metadata = { namespace: 'ns', name: 'c-recovery-1' };
  const place = { where: '-n ns', nowMs: Date.parse(NOW), disks: false };
  return recoveryText({ metadata, spec, status }, cluster, place);
}

describe('what you do next', () => {
  const available = (status: 'True' | 'False') => ({
    ...CLUSTER,
    status: {
      conditions: [
        { type: 'Available', status, reason: 'r', message: '', lastTransitionTime: NOW },
      ],
    },
  });

  it('is to let the operator work, whatever the recovery waits for', () => {
    const asleep = { ...CLUSTER, spec: { hibernate: true } };
    const text = textOf({ state: 'ReadOnly' }, undefined, asleep);
    expect(text).toContain('kubectl atomic wake c -n ns');
    expect(text).not.toContain('reopen');
  });

  it('is nothing after the end, unless nobody leads', () => {
    for (const state of ['Completed', 'Aborted'] as const) {
      expect(textOf({ state }, undefined, available('True'))).not.toContain('what you do next');
      expect(textOf({ state }, undefined, available('False'))).toContain('what you do next');
    }
  });
});

const planned = (plan: Partial<RecoveryPlan>): string =>
  textOf({ state: 'Planned', plan: planOf(2, plan) });

/** What stands beside a name, as one line. */
function row(text: string, name: string): string | undefined {
  const lines = text.replaceAll(/\n {4,}(?! *kubectl)/g, ' ').split('\n');
  return lines
    .find((line) => line.startsWith(`  ${name}  `))
    ?.slice(name.length + 2)
    .trim();
}

describe('what a plan may lose', () => {
  it('is nothing where the disks prove it', () => {
    expect(row(planned({ kept: { what: 'Everything' } }), 'may be lost')).toBe(
      'nothing that was ever confirmed to a client',
    );
  });

  it('is told by the time up to which all is kept', () => {
    const kept = { what: 'UpTo', index: 90, seenAt: '2026-05-01T09:48:30Z' } as const;
    expect(row(planned({ kept }), 'may be lost')).toBe(
      'writes confirmed after 2026-05-01T09:48:30Z (11m30s ago) that had reached only the others; all earlier ones are kept',
    );
  });

  it('is what the operator says where nobody can tell', () => {
    const loss = 'at least the 12 entries up to index 112, seen at noon, are lost';
    expect(row(planned({ kept: { what: 'Unknown' }, loss }), 'may be lost')).toBe(loss);
  });

  it('is not all: entries that nobody was told of may take effect', () => {
    expect(row(planned({ uncommitted: 3 }), 'also kept')).toBe(
      '3 entries of the log that may never have been confirmed',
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
  ] as const)('that is $state can be left by $command', ({ state, command }) => {
    const text = textOf({ state, plan: planOf(2), message: 'it goes on' }, accepted);
    expect(text).toContain('c-recovery-1 is ');
    expect(text).toContain('\nit goes on\n');
    expect(text.split('\n').at(-1)).toBe(`    kubectl atomic recover ${command} c -n ns`);
    expect(text).not.toContain('try this first');
    expect(text).not.toContain('to be approved before');
  });

  it.each(['Reopened', 'Rejoining', 'Completed'] as const)(
    'that is %s asks for nothing',
    (state) => {
      expect(textOf({ state, plan: planOf(2) }, accepted)).not.toContain('kubectl');
    },
  );

  it('without a single disk says so, and offers no way to give all of them up', () => {
    const message =
      'no disk of a member could be read; without any loss: bring c-0 back: it is off';
    const replicas = [0, 1, 2].map((ordinal) => replica(ordinal, 'Silent'));
    const text = textOf({ state: 'Incomplete', message, replicas });
    expect(text).toContain('\nno disk of a member could be read\n');
    expect(text).toContain('  - bring c-2 back');
    expect(text).not.toContain('kubectl');
  });

  it('keeps those that were given up when others are, too', () => {
    const message = 'c-2 was not read; without any loss: bring c-2 back';
    const replicas = [replica(0, 'Read'), replica(1, 'Lost'), replica(2, 'Starting')];
    const spec = { clusterName: 'c', acceptMissing: ['c-1'] };
    expect(textOf({ state: 'Incomplete', message, replicas }, spec)).toContain(
      'kubectl atomic recover plan c -n ns --accept-missing c-1,c-2',
    );
  });

  it('that was asked for survivors which cannot be leaves the choice to the operator', () => {
    const message = 'c-1 cannot be a survivor: its disk is gone';
    const refused = { type: 'Planned', status: 'False', reason: 'Rejected', message } as const;
    const conditions = [{ ...refused, observedGeneration: 1, lastTransitionTime: NOW }];
    const text = textOf({ state: 'Incomplete', message, conditions });
    expect(text).toContain(message);
    expect(text).toContain('kubectl atomic recover plan c -n ns --survivors all');
  });
});

it('a printed command leads to the same place, whatever that is called', () => {
  expect(whereText({ namespace: 'ns' })).toBe('-n ns');
  expect(
    whereText({ namespace: 'ns', context: 'admin@prod', kubeconfig: "/home/ada/it's mine" }),
  ).toBe(String.raw`-n ns --context admin@prod --kubeconfig '/home/ada/it'\''s mine'`);
});
