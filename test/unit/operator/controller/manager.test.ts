import { describe, expect, it } from '@jest/globals';
import { LeadershipLost } from '../../../../operator/controller/leader-election.ts';
import { Manager, type ManagerOptions } from '../../../../operator/controller/manager.ts';
import { recordingLogger } from '../../../support/kubernetes/recording-logger.ts';
import { settled } from '../../../support/manual-clock.ts';

/** Returns a component that the test controls and that logs its lifecycle to `events`. */
function part(name: string, events: string[]) {
  const [synced, drained] = [
    Promise.withResolvers<undefined>(),
    Promise.withResolvers<undefined>(),
  ];
  const run = async (stop: AbortSignal, lost?: AbortSignal): Promise<void> => {
    events.push(`${name} starts`);
    stop.addEventListener('abort', () => events.push(`${name} is to stop`));
    lost?.addEventListener('abort', () => events.push(`${name} is aborted`));
    await drained.promise;
    events.push(`${name} ended`);
  };
  return { name, run, synced: synced.promise, sync: synced.resolve, drained };
}

function fakeElection(events: string[]) {
  const [elected, lost] = [Promise.withResolvers<undefined>(), new AbortController()];
  const failed = Promise.withResolvers<never>();
  const run: NonNullable<ManagerOptions['election']>['run'] = async (signal, onLeading) => {
    const stopped = new Promise<void>((resolve) => {
      signal.addEventListener('abort', () => {
        resolve();
      });
    });
    await Promise.race([elected.promise, stopped]);
    if (signal.aborted) return;
    await Promise.race([onLeading(lost.signal), failed.promise]);
    events.push('released');
  };
  const lose = (): void => {
    lost.abort();
    failed.reject(new LeadershipLost('lost'));
  };
  return { election: { run }, elect: elected.resolve, lose };
}

function setUp() {
  const events: string[] = [];
  const [source, worker] = [part('source', events), part('worker', events)];
  const { election, elect, lose } = fakeElection(events);
  const stop = new AbortController();
  const manager = new Manager({
    sources: [source],
    workers: [worker],
    election,
    logger: recordingLogger(),
  });
  const running = manager.run(stop.signal).then(
    () => 'ended',
    (error: unknown) => String(error),
  );
  return { story: events, source, worker, elect, lose, stop, manager, running };
}

/** Returns a manager that is the leader. */
async function leading() {
  const all = setUp();
  all.source.sync(undefined);
  all.elect(undefined);
  await settled();
  all.story.length = 0;
  return all;
}

describe('Manager', () => {
  it('starts workers only when it has synced and is the leader', async () => {
    const { story: events, source, elect, manager } = setUp();
    elect(undefined);
    await settled();
    expect([events, manager.problem()]).toEqual([
      ['source starts'],
      'the initial lists from the API server are not complete',
    ]);
    source.sync(undefined);
    await settled();
    expect([events, manager.problem()]).toEqual([['source starts', 'worker starts'], undefined]);
  });

  it('is ready while another process is the leader', async () => {
    const { story: events, source, manager } = setUp();
    source.sync(undefined);
    await settled();
    expect([events, manager.problem()]).toEqual([['source starts'], undefined]);
  });

  it('runs without an election', async () => {
    const events: string[] = [];
    const worker = part('worker', events);
    const manager = new Manager({ sources: [], workers: [worker], logger: recordingLogger() });
    const stop = new AbortController();
    const running = manager.run(stop.signal);
    await settled();
    stop.abort();
    worker.drained.resolve(undefined);
    await running;
    expect(events).toEqual(['worker starts', 'worker is to stop', 'worker ended']);
  });

  it('shuts down in order: workers drain, the Lease is released, sources end', async () => {
    const { story: events, source, worker, stop, running } = await leading();
    stop.abort();
    await settled();
    expect(events).toEqual(['worker is to stop']);
    worker.drained.resolve(undefined);
    await settled();
    source.drained.resolve(undefined);
    expect(await running).toBe('ended');
    expect(events).toEqual([
      'worker is to stop',
      'worker ended',
      'released',
      'source is to stop',
      'source ended',
    ]);
  });

  it('exits when stopped before it has synced', async () => {
    const { story: events, source, stop, running } = setUp();
    stop.abort();
    await settled();
    source.drained.resolve(undefined);
    expect(await running).toBe('ended');
    expect(events).not.toContain('worker starts');
  });

  it('exits when stopped while another process is the leader', async () => {
    const { source, stop, running } = setUp();
    source.sync(undefined);
    await settled();
    stop.abort();
    await settled();
    source.drained.resolve(undefined);
    expect(await running).toBe('ended');
  });

  it('aborts the workers and fails without waiting for them when leadership is lost', async () => {
    const { story: events, source, lose, running } = await leading();
    lose();
    source.drained.resolve(undefined);
    expect(await running).toBe('LeadershipLost: lost');
    expect(events).toContain('worker is aborted');
    expect(events).not.toContain('worker ended');
  });

  it.each([
    ['source', 'fails', 'Error: broken'],
    ['source', 'ends', 'Error: source exited unexpectedly'],
    ['worker', 'fails', 'Error: broken'],
    ['worker', 'ends', 'Error: worker exited unexpectedly'],
  ] as const)('shuts down and fails when a %s %s', async (name, how, message) => {
    const all = await leading();
    const [broken, other] = name === 'source' ? [all.source, all.worker] : [all.worker, all.source];
    if (how === 'fails') broken.drained.reject(new Error('broken'));
    else broken.drained.resolve(undefined);
    await settled();
    other.drained.resolve(undefined);
    expect(await all.running).toBe(message);
    expect(all.story).toContain('released');
    expect(all.story).toContain(`${other.name} is to stop`);
  });

  it('fails when a source fails before it has synced', async () => {
    const { source, running } = setUp();
    source.drained.reject(new Error('broken'));
    expect(await running).toBe('Error: broken');
  });
});
