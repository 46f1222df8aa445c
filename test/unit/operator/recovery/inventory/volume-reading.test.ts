import { describe, expect, it } from '@jest/globals';
import type { PodObject } from '../../../../../operator/observation/kubernetes-objects.ts';
import { readingOf } from '../../../../../operator/recovery/inventory/volume-reading.ts';
import { peerId } from '../../../../../operator/api/names.ts';
import { inspectDataPath } from '../../../../../server/data-dir/inspect-disk.ts';
import { stateOf } from '../../../../../operator/observation/jobs/job-state.ts';
import { containerStatus } from '../../../../support/kubernetes/fixtures.ts';

const ENDED = 'the pod ended without a result';
const CLUSTER = { namespace: 'ns', name: 'c' };

function terminatedPod(message: string, exitCode = 0): PodObject {
  const containerStatuses = [
    containerStatus('istio-proxy', { state: { running: {} } }),
    containerStatus('reader', { state: { terminated: { exitCode, message } } }),
  ];
  return { metadata: { name: 'c-reader-1' }, status: { phase: 'Succeeded', containerStatuses } };
}

function read(ordinal: number, pod: PodObject) {
  const containers = [{ name: 'reader', args: ['client', 'admin', 'inspect'] }];
  const job = { metadata: CLUSTER, spec: { template: { spec: { containers } } } };
  const state = stateOf(job, [pod], undefined);
  return readingOf(CLUSTER, ordinal, { ...state, earlier: { timeouts: 0 } });
}

describe('the report of a reader', () => {
  it('is parsed from the output of atomic admin inspect', async () => {
    const [found] = await inspectDataPath('test/fixtures/braft-data/snapshot-and-log');
    const replica = { ...found, peers: [peerId(CLUSTER, 0), peerId(CLUSTER, 1)] };
    const reading = read(1, terminatedPod(JSON.stringify([replica])));
    expect(reading).toMatchObject({
      type: 'read',
      report: {
        serving: false,
        verified: true,
        corruption: '',
        voters: [0, 1],
        lastLog: found?.lastLog,
        snapshot: { index: 15 },
        stateHash: undefined,
      },
    });
  });

  it('is rejected when it lists a voter that cannot be a member', async () => {
    const [found] = await inspectDataPath('test/fixtures/braft-data/log-only');
    const replica = { ...found, peerId: peerId(CLUSTER, 1), peers: [peerId(CLUSTER, 60)] };
    expect(read(1, terminatedPod(JSON.stringify([replica])))).toEqual({
      type: 'failed',
      message: expect.stringContaining('the voter c-60.'),
    });
  });

  it('is rejected when it belongs to another member', async () => {
    const [found] = await inspectDataPath('test/fixtures/braft-data/log-only');
    const text = JSON.stringify([{ ...found, peerId: peerId(CLUSTER, 2), peers: [] }]);
    expect(read(2, terminatedPod(text)).type).toBe('read');
    const message = `the volume holds the data of ${peerId(CLUSTER, 2)}, not of c-1`;
    expect(read(1, terminatedPod(text))).toEqual({ type: 'failed', message });
  });

  it.each([
    [
      'logs an error',
      terminatedPod('a\natomic: it is empty\n', 255),
      `${ENDED}: exit code 255, atomic: it is empty`,
    ],
    ['fails without output', terminatedPod('', 137), `${ENDED}: exit code 137`],
    [
      'prints an invalid report',
      terminatedPod('[{"peerId":1}]'),
      "the reader's report is invalid (peerId: Invalid input: expected string, received number)",
    ],
    ['prints no report', terminatedPod('[]'), 'the reader produced no valid report'],
    [
      'never starts',
      { metadata: { name: 'r' }, status: { phase: 'Failed', reason: 'Evicted' } },
      `${ENDED}: Evicted`,
    ],
  ])('is a failure when the reader %s', (_, pod, message) => {
    expect(read(1, pod)).toEqual({ type: 'failed', message });
  });

  it('is in progress while the reader runs', () => {
    const running = { metadata: { name: 'r' }, status: { phase: 'Running' } };
    expect(read(1, running)).toEqual({ type: 'inProgress' });
  });
});
