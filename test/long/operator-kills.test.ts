import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import { createControllerMetrics } from '../../operator/controller/metrics.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { ClusterView } from '../cluster/support/cluster-view.ts';
import { KillRun, type CallName, type Stage, type Steps } from '../cluster/support/kill-run.ts';
import { AcceleratedTime } from '../cluster/support/accelerated-time.ts';

const MINUTES = 60_000;
/** Number of clusters that are tested concurrently. */
const CONCURRENCY = 16;
const STEP_INTERVAL_MS = 100;
/** Attempts to kill the operator after a call. Some calls only occur while a cache is stale. */
const ATTEMPTS = 3;

const scaleTo =
  (replicas: number): Steps[number] =>
  (run) =>
    run.changeSpec({ replicas });

/** kills-during-backup.test.ts covers the backups themselves. */
const backup = { destination: { s3: { url: 's3://bucket/daily' } }, suspend: true };
const NEWEST = 's3://bucket/daily/earlier/newest';
const RESTORE_IF_PRESENT = {
  policy: 'RestoreIfPresent',
  raises: [{ keyspace: 'default', prefix: 'orders', amount: 1_000 }],
};

const startEmpty =
  (bootstrap: object): Steps[number] =>
  async (run) => {
    await run.create(1, { backup, bootstrap });
    await run.untilRestoredIs('Empty');
  };

async function stallThenRestore(run: KillRun): Promise<void> {
  run.world.jobs.newest = NEWEST;
  await run.create(1, { backup });
  await run.untilRestoredIs('BackupsExist');
  await run.changeSpec({ bootstrap: RESTORE_IF_PRESENT });
  await run.untilRestoredIs('Restored');
}

async function abandonRestore(run: KillRun): Promise<void> {
  run.world.jobs.newest = NEWEST;
  run.world.jobs.isCorrupt = true;
  await run.create(1, { backup, bootstrap: RESTORE_IF_PRESENT });
  const uid = await run.untilRestoredIs('Corrupt');
  await run.changeSpec({ bootstrap: { ignoreBackupsFor: uid } });
  await run.untilRestoredIs('Ignored');
}

/** Stages that only prepare the next stage. The operator is not killed during them. */
const FIRST_LEADS = 'the first member leads';
const LAST_LEADS = 'the last member leads';

/** Each scenario is a sequence of stages. The operator is killed once in each stage. */
const SCENARIOS: Readonly<Record<string, Readonly<Record<string, Steps>>>> = {
  'created, rolled, replaced': {
    create: [(run) => run.create(3)],
    roll: [(run) => run.changeSpec({ version: 'v2' })],
    [FIRST_LEADS]: [(run) => run.transferLeadership(0)],
    replace: [(run) => run.loseDiskOf(1)],
  },
  'new, with backups to an empty destination': { check: [startEmpty({})] },
  'new, with nothing to restore': { check: [startEmpty(RESTORE_IF_PRESENT)] },
  'new, stalled by backups, then restored': { restore: [stallThenRestore] },
  'new, stalled by a corrupt backup, then started empty': { abandon: [abandonRestore] },
  scaled: {
    'create one': [(run) => run.create(1)],
    'scale 1, 3, 5': [scaleTo(3), scaleTo(5)],
    [LAST_LEADS]: [(run) => run.transferLeadership(4)],
    'scale 5, 3, 1': [scaleTo(3), scaleTo(1)],
    'scale 1, 3, 5 on volumes that were members before': [scaleTo(3), scaleTo(5)],
  },
};

const lifetime = new AbortController();
const metrics = createControllerMetrics();
const time = new AcceleratedTime();
const running = new Set<KillRun>();
let server: BareApiServer;
let view: ClusterView;
let runs = 0;

beforeAll(async () => {
  server = await BareApiServer.start({ moreControllers: ['job-controller'] });
  const clock = time.clock(lifetime.signal);
  view = new ClusterView(server.connect(), clock);
  await view.follow(lifetime.signal);
  const step = (): void => {
    for (const run of running) run.world.step(time.now());
    clock.after(STEP_INTERVAL_MS, step);
  };
  step();
}, 20 * MINUTES);

afterAll(async () => {
  lifetime.abort();
  time[Symbol.dispose]();
  await server[Symbol.asyncDispose]();
});

type Scenario = Readonly<Record<string, Steps>>;

/**
 * Runs a scenario. In each stage the operator is killed after the call that `kills` names for it.
 */
async function runScenario(
  scenario: Scenario,
  api: ApiClient,
  kills: ReadonlyMap<string, CallName> = new Map(),
): Promise<ReadonlyMap<string, Stage>> {
  const namespace = `run-${String(++runs)}`;
  const run = new KillRun({ api, view, time, metrics, namespace, seed: runs });
  running.add(run);
  try {
    const stages = new Map<string, Stage>();
    for (const [name, steps] of Object.entries(scenario)) {
      const stage = await run.stage(steps, kills.get(name));
      stages.set(name, stage);
      if (stage.failure !== '') break;
    }
    return stages;
  } finally {
    run.end();
    running.delete(run);
  }
}

type Kill = CallName & { readonly tries: number };

/** Removes and returns the next kill point of each stage that has one left. */
function takeKills(points: ReadonlyMap<string, Kill[]>): ReadonlyMap<string, Kill> {
  return new Map(
    [...points].flatMap(([name, calls]) => {
      const next = calls.shift();
      return next === undefined ? [] : [[name, next] as const];
    }),
  );
}

describe.each(Object.entries(SCENARIOS))('a cluster that is %s', (_, scenario) => {
  it(
    'converges with the operator killed after each of its calls, stage by stage',
    async () => {
      const undisturbed = await runScenario(scenario, server.connect());
      for (const { failure } of undisturbed.values()) expect(failure).toBe('');
      const points = new Map(
        [...undisturbed]
          .filter(([name]) => name !== FIRST_LEADS && name !== LAST_LEADS)
          .map(([name, { calls }]) => [name, calls.map((call) => ({ ...call, tries: ATTEMPTS }))]),
      );
      const notKilled = new Set(
        [...points].flatMap(([name, calls]) => calls.map(({ call }) => `${name}: ${call}`)),
      );
      const work = async (): Promise<void> => {
        const api = server.connect();
        for (let kills = takeKills(points); kills.size > 0; kills = takeKills(points)) {
          for (const [name, { failure, wasKilled }] of await runScenario(scenario, api, kills)) {
            expect(failure).toBe('');
            const kill = kills.get(name);
            if (kill === undefined) continue;
            if (wasKilled) notKilled.delete(`${name}: ${kill.call}`);
            else if (kill.tries > 1) points.get(name)?.push({ ...kill, tries: kill.tries - 1 });
          }
        }
      };
      await Promise.all(Array.from({ length: CONCURRENCY }, work));
      expect([...notKilled]).toEqual([]);
    },
    20 * MINUTES,
  );
});
