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
    text: 'save(body, fence, signal)',
    program: (code) => `
      const body = 'saved';
      const save = (text, fence, signal) => console.log(text, fence > 0n, signal.aborted);
      ${code} console.log(slot.name);`,
    output: 'saved true false\ngpu\n',
  },
  {
    text: 'await hold.settle(await callTheModel())',
    program: handler('const callTheModel = () => 998_000', 2),
    output: '200\n429\n',
  },
  {
    text: 'const cost = await callTheModel({ signal: hold.signal })',
    program: handler(
      `const budget = { key: 'tokens', amount: 40n, max: 100n };
      const callTheModel = ({ signal }) => (signal.aborted ? 0 : 35)`,
      3,
    ),
    output: '200\n200\n429\n',
  },
  {
    text: 'such as 2027-01, in UTC',
    program: handler(
      `Date.prototype.toISOString = () => '2027-01';
      await client.exchange('quota:acme:2027-01', 9_999)`,
      2,
    ),
    output: '200\n429\n',
  },
  {
    text: 'client.allowance(`calls:${tenant}`',
    program: handler("const [tenant, max] = ['acme', 2n]", 3),
    output: '200\n200\n429\n',
  },
  {
    text: "key: 'window:ada'",
    program: handler('', 11),
    output: `${'200\n'.repeat(10)}429\n`,
  },
  {
    text: 'async function charge(',
    program: (code) => `${code} console.log(await charge('acme', 600), await charge('acme', 600));`,
    output: 'true false\n',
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
      const key = 'usage:acme:2027-01';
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
    text: 'async function countOnce(',
    program: (code) => `${code}
      for (const id of [1, 2, 1]) await countOnce(id);
      console.log(await client.get('events'));`,
    output: '2n\n',
  },
  {
    text: 'Uses the environment variable ATOMIC_URL',
    program: (code) => `
      const clients = [];
      ${code
        .replaceAll(/^connect(.*);/gm, 'clients.push(connect$1);')
        .replaceAll(/10\.0\.0\.1|\[fd00::2\]|counters\.example\.net/g, '127.0.0.1')
        .replaceAll(/\/etc\/atomic(\/tls)?/g, 'TLS_FOLDER')}
      for (const each of clients) await each.close();
      console.log(clients.length);`,
    output: '4\n',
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

/** The blocks that other tests run in their present form, because they need a cluster or Docker. */
export const OTHER_TESTS = ["file('ca.crt')", "from 'testcontainers'"];
