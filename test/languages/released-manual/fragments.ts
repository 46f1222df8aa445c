// What the release's blocks of JavaScript leave to the reader, unless they are whole programs.

export type Fragment = {
  /** Occurs only in this block. */
  readonly text: string;
  /** Returns a program that has the block's code, and may use a connected `client`. */
  readonly program: (code: string) => string;
  readonly output: string;
};

/** Calls a block that returns `tooManyRequests()` at its limit. */
const handler = (setup: string, calls: number) => (code: string) =>
  `
  ${setup};
  const tooManyRequests = () => 429;
  async function handle() { ${code} return 200; }
  for (let call = 0; call < ${calls}; call++) console.log(await handle());`;

export const FRAGMENTS: readonly Fragment[] = [
  {
    text: "key: 'window:ada'",
    program: handler('', 11),
    output: `${'200\n'.repeat(10)}429\n`,
  },
  {
    text: 'async function totalOf(',
    program: (code) => `${code}
      await client.reserve([{ key: 'quota:2027-01:acme', amount: 50, max: 100 }], { ttlMs: 600_000 });
      for (const key of ['2027-01:acme', '2027-01:eve', '2027-02:eve']) await client.add('quota:' + key, 7);
      console.log(await totalOf('2027-01'));`,
    output: '14n\n',
  },
  {
    text: 'async function chargeAndWarn(',
    program: (code) => `${code}
      const sendWarning = (key) => console.log('warned', key);
      for (const cost of [70, 10, 10, 20]) console.log(await chargeAndWarn('eve', cost, 100));`,
    output: 'true\nwarned eve\ntrue\ntrue\nfalse\n',
  },
  {
    text: 'async function exportUsage(',
    program: (code) => `${code}
      const key = 'usage:2027-01:acme';
      const bill = ({ customer, month, amount }) => console.log(customer, month, amount);
      await client.reserve([{ key, amount: 50, max: 100 }], { ttlMs: 600_000 });
      for (const amount of [7, 0, 2]) {
        await client.add(key, amount);
        await exportUsage(bill);
      }`,
    output: 'acme 2027-01 7n\nacme 2027-01 2n\n',
  },
  {
    text: '{ timeoutMs: 500 });',
    program: (code) => `${code}
      await client.throttle('rate:eve', { count: 100, periodMs: 60_000, cost: 9_000, allowDebt: true });
      console.warn = () => {};
      console.log(await isAllowed('ada', { failOpen: true }), await isAllowed('eve', { failOpen: false }));
      await using down = connect('127.0.0.1:CLOSED_PORT');
      client.throttle = (...args) => down.throttle(...args);
      console.log(await isAllowed('eve', { failOpen: true }));`,
    output: 'true false\ntrue\n',
  },
  {
    text: 'const doneKey',
    program: (code) => `
      const writeReport = () => console.log('reported');
      await Promise.all([1, 2, 3].map(async () => { ${code} }));`,
    output: 'reported\n',
  },
  {
    text: 'function checkOut(',
    program: (code) => `${code}
      const db = { insertOrder: console.log, countSoldUnits: () => 5 };
      for (const id of ['paid', 'open'])
        await client.reserve([{ key: 'sold:mug', amount: 2, max: 100 }], { id, ttlMs: 600_000 });
      console.log(await checkOut('mug', 'paid', 2), await checkOut('mug', 'unknown', 1));
      await correctStock('mug');
      console.log(await client.get('sold:mug'));`,
    output: 'mug paid 2\ntrue false\n7n\n',
  },
  {
    text: 'async function askModel(',
    program: (code) => `${code}
      const tooManyRequests = (retryAfterMs) => retryAfterMs > 0;
      const callTheModel = () => ({ totalTokens: 6_000_000 });
      console.log(await askModel('acme', '', 10), await askModel('acme', '', 10));`,
    output: '{ totalTokens: 6000000 } true\n',
  },
  {
    text: 'maxRetriesPerRequest: 0,\n  commandTimeout',
    program: (code) => `${code}
      console.warn = () => {};
      console.log(await isAllowed('ada', { failOpen: true }), (await client.describe('rate:ada')).kind);
      redis.disconnect();`,
    output: 'true rate\n',
  },
];

/** The blocks that need a cluster, Docker or Jest. Those that use our packages run elsewhere in their present form. */
export const OTHER_TESTS = [
  "file('ca.crt')",
  'ssl_ca_certs="/credentials',
  'redis.ParseURL(uri)',
  "from 'testcontainers'",
  'seats.test.js, and run `npx jest`',
];
