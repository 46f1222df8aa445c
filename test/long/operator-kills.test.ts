import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { createControllerMetrics } from '../../operator/controller/metrics.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { ClusterView } from '../cluster/support/cluster-view.ts';
import { KillRun, type CallName, type Stage, type Steps } from '../cluster/support/kill-run.ts';
import { AcceleratedTime } from '../cluster/support/accelerated-time.ts';

const MINUTES = 60_000;
/**
 * One run for each kill would take three times as long. The price is that a later kill can heal an
 * operator that is stuck because of its memory alone, and still repeats a call.
 */
const KILLS_PER_STAGE = 6;
/** Short stages also get this many runs, so that an operator makes some calls between kills. */
const RUNS_MIN = 4;
const STEP_INTERVAL_MS = 100;
/** Attempts to kill the operator after a call. Some calls only occur while a cache is stale. */
const ATTEMPTS = 3;

const scaleTo =
  (replicas: number): Steps[number] =>
  (run) =>
    run.changeSpec({ replicas });

/** test/operator/kills-during-backup.test.ts covers the backups themselves. */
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
    await run.untilRestoredIs('DestinationEmpty');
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
  await run.untilRestoredIs('NotRequested');
}

/** Stages that only prepare the next stage. The operator is not killed during them. */
const FIRST_LEADS = 'the first member leads';
const LAST_LEADS = 'the last member leads';

/** Each scenario is a sequence of stages. */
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

/** The calls after which the operator is killed, for each stage. */
type KillPoints = ReadonlyMap<string, readonly CallName[]>;

async function runScenario(
  scenario: Scenario,
  points: KillPoints = new Map(),
): Promise<ReadonlyMap<string, Stage>> {
  const namespace = `run-${String(++runs)}`;
  const run = new KillRun({ api: server.connect(), view, time, metrics, namespace, seed: runs });
  running.add(run);
  try {
    const stages = new Map<string, Stage>();
    for (const [name, steps] of Object.entries(scenario)) {
      const stage = await run.stage(steps, points.get(name));
      expect(stage.failure).toBe('');
      stages.set(name, stage);
    }
    return stages;
  } finally {
    run.end();
    running.delete(run);
  }
}

function filterPoints(
  points: KillPoints,
  isKept: (point: CallName, at: number, stage: string) => boolean,
): KillPoints {
  return new Map(
    [...points].map(([stage, calls]) => [stage, calls.filter((one, at) => isKept(one, at, stage))]),
  );
}

/** Divides the points among concurrent runs, and returns those that no run has reached. */
async function killAt(scenario: Scenario, points: KillPoints): Promise<KillPoints> {
  const most = Math.max(...[...points.values()].map(({ length }) => length));
  const length = Math.min(most, Math.max(RUNS_MIN, Math.ceil(most / KILLS_PER_STAGE)));
  const shares = Array.from({ length }, (_, run) =>
    filterPoints(points, (_, at) => at % length === run),
  );
  const results = await Promise.all(shares.map((share) => runScenario(scenario, share)));
  return filterPoints(
    points,
    (point, _, stage) => !results.some((stages) => stages.get(stage)?.kills.includes(point)),
  );
}

describe.each(Object.entries(SCENARIOS))('a cluster that is %s', (_, scenario) => {
  it(
    'converges with the operator killed after each of its calls, stage by stage',
    async () => {
      const undisturbed = await runScenario(scenario);
      const points: KillPoints = new Map(
        [...undisturbed]
          .filter(([name]) => name !== FIRST_LEADS && name !== LAST_LEADS)
          .map(([name, { calls }]) => [name, calls]),
      );
      let missed = points;
      for (let attempt = 0; attempt < ATTEMPTS; attempt++) missed = await killAt(scenario, missed);
      // How often a call is repeated depends on timing, so only its first occurrence is required.
      const neverKilled = [...missed].flatMap(([stage, calls]) =>
        calls.filter(({ nth }) => nth === 1).map(({ call }) => `${stage}: ${call}`),
      );
      expect(neverKilled).toEqual([]);
    },
    20 * MINUTES,
  );
});
