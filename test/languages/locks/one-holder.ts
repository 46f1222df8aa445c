// The checks that every lock library must pass.
import { randomUUID } from 'node:crypto';
import { Deployment } from '../limiters/deployment.ts';
import { countersOf } from '../limiters/shared-limit.ts';
import type { RespGroup } from '../redis/group.ts';
import type { LockApplication } from './applications.ts';

type Action = 'acquire' | 'extend' | 'release';
type Locks = Deployment<LockApplication>;

const DONE = 200;
const DENIED = 409;
/** Longer than any test. */
const LONG_SECONDS = 3_600;

/** Checks that a lock has one holder: among contenders, after its expiry, and after a leader kill. */
export async function expectOneHolder(
  application: LockApplication,
  group: RespGroup,
): Promise<void> {
  await using locks = await Deployment.start(application, group);
  await Promise.all([checkContention(locks), checkExpiry(locks, group)]);
  await checkFailover(locks, group);
}

async function checkContention(locks: Locks): Promise<void> {
  const query = `key=${randomUUID()}&seconds=${LONG_SECONDS}`;
  const statuses = await locks.send(16, (url) => fetch(`${url}/acquire?${query}`));
  locks.expectStatuses(statuses, { [DONE]: 1, [DENIED]: 15 });
}

/** A holder that outlasts its lock cannot release that of the next holder. */
async function checkExpiry(locks: Locks, group: RespGroup): Promise<void> {
  const key = randomUUID();
  const [first, second] = usersOf(locks, key);
  await first('acquire', DONE, 2);
  const hasExpired = async () => (await countersOf(group, key)).length === 0;
  await group.cluster.until('the lock expires', hasExpired);
  await second('acquire', DONE);
  if (locks.application.checksOwner) await first('release', DENIED);
  await second('release', DONE);
}

async function checkFailover(locks: Locks, group: RespGroup): Promise<void> {
  const { cluster } = group;
  const key = randomUUID();
  const [atLeader, atFollower] = usersOf(locks, key);
  await atLeader('acquire', DONE);
  await cluster.kill(locks.leader);
  try {
    await group.counters.add('failovers', 1n);
    // A library may report an error as a denial, so first show that the instance can take locks.
    const [, ofAnotherKey] = usersOf(locks, randomUUID());
    await ofAnotherKey('acquire', DONE);
    await atFollower('acquire', DENIED);
  } finally {
    cluster.restart(locks.leader);
    await cluster.serving(locks.leader);
  }
  if (locks.application.canExtend) await atLeader('extend', DONE);
  await atLeader('release', DONE);
  await atFollower('acquire', DONE);
}

/** Returns, for each instance, a function that acts on the lock `key` and checks the status. */
function usersOf(locks: Locks, key: string) {
  const userAt = (url: string) => {
    let owner = '';
    return async (action: Action, status: number, seconds = LONG_SECONDS): Promise<void> => {
      const response = await fetch(`${url}/${action}?key=${key}&seconds=${seconds}&owner=${owner}`);
      const body = await response.text();
      locks.expectStatuses({ [response.status]: 1 }, { [status]: 1 });
      if (action === 'acquire' && response.ok) owner = body;
    };
  };
  return [userAt(locks.urls[0]), userAt(locks.urls[1])] as const;
}
