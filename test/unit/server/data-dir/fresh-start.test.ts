import { afterAll, beforeEach, describe, expect, it } from '@jest/globals';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  requestFreshStart,
  quarantineIfRequested,
} from '../../../../server/data-dir/fresh-start.ts';
import { Incarnation, silentLogger } from '../../../../server/raft/index.ts';
import { sealedJson } from '../../../../common/files/sealed-json.ts';

const base = mkdtempSync(join(tmpdir(), 'atomicraft-fresh-'));
const OLD = 'disk-1';
let dataPath = '';
let runs = 0;

beforeEach(() => {
  dataPath = join(base, String(++runs));
  for (const name of ['log', 'raft_meta', 'snapshot', 'others']) {
    mkdirSync(join(dataPath, name), { recursive: true });
    writeFileSync(join(dataPath, name, 'file'), `${name} of ${OLD}`);
  }
  writeIdentity(OLD);
});

afterAll(() => {
  rmSync(base, { recursive: true });
});

function writeIdentity(incarnation: string): void {
  writeFileSync(join(dataPath, 'identity.json'), JSON.stringify({ incarnation }));
}

const sealed = (content: object): string => new TextDecoder().decode(sealedJson(content));
const request = (): Promise<void> =>
  requestFreshStart(
    { groups: [{ name: 'g', dataPath }], initialState: 'existing' },
    'g',
    Incarnation(OLD),
  );
const execute = (): Promise<void> => quarantineIfRequested({ name: 'g', dataPath }, silentLogger);
const names = (...path: string[]): string[] => readdirSync(join(dataPath, ...path)).sort();
const quarantined = (): string[] => names('quarantine', OLD);
const ALL = ['identity.json', 'log', 'raft_meta', 'snapshot'];

describe('a fresh start', () => {
  it('does nothing without a request', async () => {
    await execute();
    expect(names()).toEqual(['identity.json', 'log', 'others', 'raft_meta', 'snapshot']);
    await quarantineIfRequested({ name: 'g', dataPath: join(base, 'absent') }, silentLogger);
    expect(existsSync(join(base, 'absent'))).toBe(false);
  });

  it('quarantines the identity and Raft state, and nothing else', async () => {
    await request();
    await execute();
    expect(names()).toEqual(['lock', 'others', 'quarantine']);
    expect(quarantined()).toEqual(ALL);
    const log = readFileSync(join(dataPath, 'quarantine', OLD, 'log', 'file'), 'utf8');
    expect(log).toBe(`log of ${OLD}`);
  });

  it.each(ALL.map((_, moved) => moved + 1))(
    'resumes after a crash with %d items moved',
    async (moved) => {
      await request();
      mkdirSync(join(dataPath, 'quarantine', OLD), { recursive: true });
      for (const name of ['identity.json', 'raft_meta', 'log', 'snapshot'].slice(0, moved)) {
        renameSync(join(dataPath, name), join(dataPath, 'quarantine', OLD, name));
      }
      await execute();
      expect(names()).toEqual(['lock', 'others', 'quarantine']);
      expect(quarantined()).toEqual(ALL);
    },
  );

  it('leaves a directory with a different incarnation unchanged', async () => {
    await request();
    writeIdentity('disk-2');
    await execute();
    expect(names()).toEqual(['identity.json', 'lock', 'log', 'others', 'raft_meta', 'snapshot']);
  });

  it('keeps the newest two quarantines', async () => {
    for (const [age, name] of ['oldest', 'older'].entries()) {
      mkdirSync(join(dataPath, 'quarantine', name), { recursive: true });
      utimesSync(join(dataPath, 'quarantine', name), 1_000 + age, 1_000 + age);
    }
    await request();
    await execute();
    expect(names('quarantine')).toEqual([OLD, 'older']);
  });

  it.each([
    ['truncated', (text: string) => text.slice(0, 9)],
    ['one corrupt character in the incarnation', (text: string) => text.replace(OLD, 'disk-3')],
    ['a newer format version', () => sealed({ format: 2, oldIncarnation: OLD })],
    ['a path outside the directory', () => sealed({ format: 1, oldIncarnation: '../up' })],
  ])('fails on an invalid request: %s', async (_what, change) => {
    await request();
    const path = join(dataPath, 'fresh-start.json');
    writeFileSync(path, change(readFileSync(path, 'utf8')));
    await expect(execute()).rejects.toMatchObject({ code: 'EIO' });
    expect(names()).toContain('identity.json');
  });
});
