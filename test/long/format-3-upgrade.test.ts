// Upgrades real older builds to format version 3, as Redis clients see it. The tests of each group
// are the steps of one scenario and run in order.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, MembershipClient } from '../../client/index.ts';
import { NEWER_FORMAT } from '../../operator/observation/pod-causes.ts';
import { BASELINE_COMMIT, FORMAT_2_COMMIT, serverOfCommit } from '../support/baseline-build.ts';
import { ClusterProcess } from '../support/cluster-process.ts';
import { programFile } from '../support/programs.ts';
import { RawClient } from '../support/resp/raw-client.ts';

/** The newest format version that a build supports. */
type Build = 1 | 2 | 3;

const TIMEOUT_MS = 120_000;
const RESP_PORT_OFFSET = 5;
const OK = '+OK\r\n';
const VERSION_3_COMMANDS = [
  'MSET m 1 n 2',
  'SET m 3 XX',
  'SET m 4 IFEQ 3',
  'EXPIRE m 1000 NX',
  'INCREX n BYINT 9 UBOUND 5 SATURATE',
  'SET gone 1 EXAT 1',
  'DBSIZE',
];

const programs = new Map<Build, string>([[3, programFile('server/main.ts')]]);

beforeAll(async () => {
  programs.set(1, await serverOfCommit(BASELINE_COMMIT));
  programs.set(2, await serverOfCommit(FORMAT_2_COMMIT));
});

/** A group whose members run different builds. Only those with version 3 serve Redis clients. */
class MixedGroup implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  readonly admin: MembershipClient;
  readonly #builds: Build[];
  readonly #firstRespPort: number;

  constructor(firstPort: number, builds: readonly Build[]) {
    this.#builds = [...builds];
    this.#firstRespPort = firstPort + RESP_PORT_OFFSET;
    this.cluster = new ClusterProcess({
      size: builds.length,
      firstPort,
      programOf: (member) => programs.get(this.#builds[member] ?? 3) ?? '',
      flagsOf: (member) =>
        this.#builds[member] === 3 ? [`--resp_port=${this.#firstRespPort + member}`] : [],
    });
    const { conf } = this.cluster;
    this.admin = new MembershipClient({ group: 'Atomic', conf, timeoutMs: TIMEOUT_MS });
  }

  /** Sends inline commands as one pipeline on a new connection. */
  async send(member: number, commands: readonly string[]): Promise<string[]> {
    using client = await RawClient.connect(this.#firstRespPort + member);
    client.write(commands.map((command) => `${command}\r\n`).join(''));
    return await client.replies(commands.length);
  }

  /** Returns the pattern of an error that asks to upgrade exactly these members. */
  namesOnly(members: readonly number[]): RegExp {
    const peer = `(${members.map((member) => this.cluster.server(member).peer).join('|')})`;
    const peers = members.map(() => peer).join(', ');
    return new RegExp(`^-ERR not applied: .*: upgrade, start or remove ${peers}\r\n$`);
  }

  async restart(member: number, build: Build): Promise<void> {
    await this.cluster.kill(this.cluster.server(member), 'SIGTERM');
    this.#builds[member] = build;
    this.cluster.restart(this.cluster.server(member));
  }

  async replace(member: number, build: Build): Promise<void> {
    await this.restart(member, build);
    await this.cluster.serving(this.cluster.server(member));
  }

  async elect(member: number): Promise<void> {
    await this.cluster.until(`member ${member} is the leader`, async () => {
      if ((await this.cluster.leader()).number === member) return true;
      // A transfer can time out on a busy machine.
      await this.admin.transferLeader(this.cluster.server(member).peer).catch(() => undefined);
      return false;
    });
  }

  /** Waits until all members use `version` and have applied the leader's log. */
  async settle(version: number): Promise<void> {
    const { lastIndex } = await this.admin.getStatus((await this.cluster.leader()).peer);
    await this.cluster.until(`all members use format version ${version}`, async () => {
      const all = await Promise.all(
        this.cluster.servers.map(({ peer }) => this.admin.getStatus(peer)),
      );
      return all.every(
        (one) => one.formatVersion === version && one.knownAppliedIndex >= lastIndex,
      );
    });
  }

  /** Restores a backup of `source` to the data directories of this group, and starts it. */
  async startFromBackupOf({ cluster: source }: MixedGroup): Promise<void> {
    const { cluster } = this;
    const backup = join(cluster.folder, 'backup');
    const saved = await source.atomic('admin', 'backup', `--conf=${source.conf}`, `--to=${backup}`);
    expect(saved).toMatchObject({ code: 0 });
    const flags = [`--from=${backup}`, `--data-path=${join(cluster.folder, '0')}`];
    const staged = await cluster.atomic('admin', 'restore', ...flags, '--restore-id=first');
    expect(staged).toMatchObject({ code: 0 });
    await cluster.start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using resources = new AsyncDisposableStack();
    resources.defer(() => this.cluster.stop());
    resources.use(this.admin);
  }
}

describe('a group in format version 2', () => {
  const group = new MixedGroup(22_700, [2, 2, 2]);
  const { cluster } = group;
  let increments = 0;

  beforeAll(async () => {
    await cluster.start();
    await group.settle(2);
    await group.replace(0, 3);
  });

  afterAll(() => group[Symbol.asyncDispose]());

  /** Mixes both kinds of commands on several connections at once. */
  async function expectOnlyVersion2(member: number, oldMembers: readonly number[]): Promise<void> {
    const rejected = expect.stringMatching(group.namesOnly(oldMembers));
    const mixed = async (key: string): Promise<void> => {
      const steps = [
        [`SET ${key} 5`, OK],
        ...VERSION_3_COMMANDS.flatMap((command, at) => [
          [command, rejected] as const,
          [`INCR ${key}`, `:${6 + at}\r\n`] as const,
        ]),
        ['MULTI', OK],
        [`INCR ${key}`, '+QUEUED\r\n'],
        ['MSET m 1 n 2', '+QUEUED\r\n'],
        ['EXEC', rejected],
        [`GET ${key}`, '$2\r\n12\r\n'],
        [`EXPIRE ${key} 1000`, ':1\r\n'],
        [`DEL ${key}`, ':1\r\n'],
        [`SET ${key} 1 NX EX 1000`, OK],
        [`SET ${key} 2 NX EX 1000`, '$-1\r\n'],
        ['EXISTS m n', ':0\r\n'],
      ] as const;
      const replies = await group.send(
        member,
        steps.map(([command]) => command),
      );
      expect(replies).toEqual(steps.map(([, reply]) => reply));
    };
    const plain = async (): Promise<void> => {
      for (let count = 0; count < 10; count++) {
        expect(await group.send(member, ['INCR total'])).toEqual([`:${++increments}\r\n`]);
      }
    };
    await Promise.all([mixed('a'), mixed('b'), mixed('c'), plain()]);
    // An old member stops at a row that it cannot read, instead of applying the whole log.
    await group.settle(2);
  }

  it.each([
    ['an old', 1],
    ['the new', 0],
  ])('rejects only the commands of version 3 under %s leader', async (_name, leader) => {
    await group.elect(leader);
    await expectOnlyVersion2(0, [1, 2]);
  });

  it('names only the last old member at a new follower', async () => {
    await group.replace(1, 3);
    for (const leader of [0, 2]) {
      await group.elect(leader);
      await expectOnlyVersion2(1, [2]);
    }
  });

  it('has backups from an old leader that the new build restores', async () => {
    await using restored = new MixedGroup(22_720, [3]);
    await restored.startFromBackupOf(group);
    const replies = await restored.send(0, ['MSET m 1 n 2', 'INCRBY total 0']);
    expect(replies).toEqual([OK, `:${increments}\r\n`]);
  });

  it('allows a downgrade before the last upgrade', async () => {
    await group.replace(1, 2);
    await group.settle(2);
    await group.replace(1, 3);
  });

  it('serves all commands at every member after the last upgrade', async () => {
    await group.replace(2, 3);
    await group.settle(3);
    for (const member of [0, 1, 2]) {
      expect(await group.send(member, VERSION_3_COMMANDS)).toEqual([
        OK,
        OK,
        OK,
        ':1\r\n',
        '*2\r\n:5\r\n:3\r\n',
        OK,
        ':6\r\n',
      ]);
    }
  });

  it('does not start the old build again, says why, and loses nothing', async () => {
    const server = cluster.server(1);
    await group.restart(1, 2);
    await cluster.until('the old build exits', () =>
      Promise.resolve(server.child.exitCode !== null),
    );
    expect(server.child.exitCode).not.toBe(0);
    // The operator recognizes the message, too.
    expect(NEWER_FORMAT.exec(readFileSync(server.log, 'utf8'))?.slice(1)).toEqual(['3', '2']);
    const inspected = await cluster.atomic('admin', 'inspect', server.dataPath);
    expect(inspected).toMatchObject({ code: 0 });
    await group.replace(1, 3);
    await group.elect(1);
    expect(await group.send(1, ['INCRBY total 0', 'DBSIZE'])).toEqual([
      `:${increments}\r\n`,
      ':6\r\n',
    ]);
  });

  it('has backups in version 3 that the old build restores', async () => {
    await using restored = new MixedGroup(22_730, [2]);
    await restored.startFromBackupOf(group);
    await using client = connect({ servers: restored.cluster.conf, timeoutMs: TIMEOUT_MS });
    expect([await client.get('m'), await client.get('total')]).toEqual([4n, BigInt(increments)]);
    expect(await client.add('n', 1n)).toMatchObject({ value: 6n });
  });
});

describe('a group in format version 1', () => {
  const group = new MixedGroup(22_740, [3, 2, 1]);
  // Version 1 could execute the first two, but would not report that the key exists.
  const commands = [
    'SET 7 1 KEEPTTL',
    'SET 7 2 KEEPTTL GET',
    'GET 7',
    'INCR a',
    'DEL 7',
    ...VERSION_3_COMMANDS,
  ];

  beforeAll(() => group.cluster.start());

  afterAll(() => group[Symbol.asyncDispose]());

  it.each([0, 1, 2])(
    'rejects commands and names the oldest member under leader %d',
    async (leader) => {
      await group.elect(leader);
      for (const command of commands) {
        expect(await group.send(0, [command])).toEqual([
          expect.stringMatching(group.namesOnly([2])),
        ]);
      }
    },
  );

  it('activates version 2 once that member is upgraded, and then names the next one', async () => {
    await group.replace(2, 3);
    await group.settle(2);
    expect(await group.send(0, ['EXISTS 7', 'INCR a', 'DBSIZE'])).toEqual([
      ':0\r\n',
      ':1\r\n',
      expect.stringMatching(group.namesOnly([1])),
    ]);
  });
});
