import { formatFixturesOf } from './fixtures.ts';

/** The state hashes after 0.5.0 has replayed these directories. test/long/older-replay.test.ts checks them. */
export const STORED_HASHES = [
  { directory: formatFixturesOf(5).data, hash: 17671366336024385786n },
  { directory: formatFixturesOf(6).data, hash: 9181671566039562290n },
  { directory: formatFixturesOf(6).upgraded, hash: 14539822831001529033n },
  { directory: formatFixturesOf(7).data, hash: 16590331372995291004n },
];
