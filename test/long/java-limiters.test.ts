import { afterAll, beforeAll, describe } from '@jest/globals';
import { JAVA_APPLICATIONS } from '../languages/limiters/applications.ts';
import { expectSharedLimit } from '../languages/limiters/shared-limit.ts';
import { RespGroup } from '../languages/redis/group.ts';
import { requires } from '../support/requires.ts';

// The long election timeout keeps two starting JVMs from causing an election.
const group = new RespGroup(22_640, 3_000);

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

describe('two instances share an exact limit, which starts again after its window', () => {
  for (const application of JAVA_APPLICATIONS) {
    requires(...application.facilities)(application.name, () =>
      expectSharedLimit(application, group),
    );
  }
});
