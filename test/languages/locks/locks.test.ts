import { afterAll, beforeAll, describe } from '@jest/globals';
import { requires } from '../../support/requires.ts';
import { RespGroup } from '../redis/group.ts';
import { LOCK_APPLICATIONS } from './applications.ts';
import { expectOneHolder } from './one-holder.ts';

// The long election timeout keeps a busy machine from causing an election.
const group = new RespGroup(3_000);

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

describe('a lock of two instances has one holder, also after the leader is killed', () => {
  for (const application of LOCK_APPLICATIONS) {
    requires(...application.facilities)(application.name, () =>
      expectOneHolder(application, group),
    );
  }
});
