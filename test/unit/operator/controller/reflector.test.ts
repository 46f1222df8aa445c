import { describe, expect, it } from '@jest/globals';
import { ApiError } from '../../../../operator/controller/api-error.ts';
import type { KubernetesObject } from '../../../../operator/controller/kubernetes-object.ts';
import { ObjectStore } from '../../../../operator/controller/object-store.ts';
import { Reflector, type ReflectorOptions } from '../../../../operator/controller/reflector.ts';
import { FakeApiServer, type FakeRequest } from '../../../support/kubernetes/fake-api-server.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';
import { RUNTIME_KINDS, widget, WIDGETS } from '../../../support/kubernetes/kinds.ts';
import { recordingLogger } from '../../../support/kubernetes/recording-logger.ts';
import { settled } from '../../../support/manual-clock.ts';

const BROKEN = new ApiError('connection reset', { code: 0 });

type Setup = {
  readonly before?: (request: FakeRequest) => 'proceed' | ApiError;
  readonly random?: number;
  readonly options?: Partial<ReflectorOptions<KubernetesObject>>;
};

async function setUp({ before, random = 0, options = {} }: Setup = {}) {
  const clock = new FakeClock();
  const requests: string[] = [];
  const server = new FakeApiServer({
    clock,
    kinds: RUNTIME_KINDS,
    before: (request) => {
      requests.push(`${clock.now()} ${request.verb}`);
      return before?.(request) ?? 'proceed';
    },
  });
  server.put(WIDGETS, widget('a'));
  const logger = recordingLogger();
  const changes: string[] = [];
  const reflector = new Reflector({
    api: server,
    type: WIDGETS,
    store: new ObjectStore(),
    clock,
    logger,
    random: () => random,
    onChange: (key, { old, current }) => {
      const versions = [old, current].map((object) => object?.metadata.resourceVersion ?? '-');
      changes.push(`${key} ${versions.join(' ')}`);
    },
    ...options,
  });
  const stop = new AbortController();
  const running = reflector.run(stop.signal);
  await settled();
  return { clock, server, logger, changes, requests, reflector, stop, running };
}

function namesIn({ store }: { readonly store: ObjectStore<KubernetesObject> }): readonly string[] {
  return store.list().map(({ metadata }) => metadata.name);
}

describe('Reflector', () => {
  it('lists, then follows every change', async () => {
    const { server, changes, reflector, requests } = await setUp();
    await reflector.synced;
    server.put(WIDGETS, widget('b'));
    server.put(WIDGETS, widget('a', { size: 2 }));
    server.remove(WIDGETS, widget('b').metadata);
    await settled();
    expect(changes).toEqual(['demo/a - 2', 'demo/b - 3', 'demo/a 2 4', 'demo/b 3 -']);
    expect(namesIn(reflector)).toEqual(['a']);
    expect(requests).toEqual(['0 list', '0 watch']);
  });

  it('resumes from its last version when a watch times out', async () => {
    const { clock, server, changes, requests } = await setUp();
    await clock.advance(300_000);
    server.put(WIDGETS, widget('b'));
    await settled();
    expect(requests).toEqual(['0 list', '0 watch', '300000 watch']);
    expect(changes).toEqual(['demo/a - 2', 'demo/b - 3']);
  });

  it('does not relist when a bookmark moved it past the compacted versions', async () => {
    const { clock, server, requests } = await setUp();
    server.put({ ...WIDGETS, plural: 'configmaps', group: '' }, widget('other'));
    server.bookmark(WIDGETS);
    await settled();
    server.compact();
    await clock.advance(300_000);
    expect(requests).toEqual(['0 list', '0 watch', '300000 watch']);
  });

  it('stores only objects that match its namespace and label selector', async () => {
    const options = { namespace: 'demo', labelSelector: 'app=x' };
    const { server, reflector } = await setUp({ options });
    const labels = { app: 'x' };
    server.put(WIDGETS, { metadata: { name: 'b', namespace: 'demo', labels } });
    server.put(WIDGETS, { metadata: { name: 'c', namespace: 'other', labels } });
    await settled();
    expect(namesIn(reflector)).toEqual(['b']);
    server.put(WIDGETS, { metadata: { name: 'b', namespace: 'demo' } });
    await settled();
    expect(namesIn(reflector)).toEqual([]);
  });

  it('cannot run twice concurrently', async () => {
    const { reflector } = await setUp();
    await expect(reflector.run(new AbortController().signal)).rejects.toThrow('already running');
  });

  it('stops when aborted, whether it is listing, watching or waiting', async () => {
    for (const failing of ['list', 'watch', 'none']) {
      const before = ({ verb }: FakeRequest) => (verb === failing ? BROKEN : 'proceed');
      const { clock, server, stop, running } = await setUp({ before });
      stop.abort();
      await running;
      expect([server.openWatches, clock.pending]).toEqual([0, 0]);
    }
  });
});

describe('Reflector, on failures,', () => {
  it('relists when the version has expired and reports the differences', async () => {
    const { clock, server, changes, requests } = await setUp();
    server.endWatches(WIDGETS, BROKEN);
    server.put(WIDGETS, widget('b'));
    server.remove(WIDGETS, widget('a').metadata);
    server.compact();
    await clock.advance(5_000);
    expect(requests.slice(2)).toEqual(['800 watch', '2400 list', '2400 watch']);
    expect(changes.slice(1)).toEqual(['demo/a 2 -', 'demo/b - 3']);
  });

  it('relists immediately after an ERROR event for an expired version', async () => {
    const { server, requests } = await setUp();
    server.failWatches(WIDGETS, { code: 410, reason: 'Expired' });
    await settled();
    expect(requests).toEqual(['0 list', '0 watch', '0 list', '0 watch']);
  });

  it('backs off when the server reports every version as expired', async () => {
    const expired = new ApiError('too old', { code: 410, reason: 'Expired' });
    const before = ({ verb }: FakeRequest) => (verb === 'watch' ? expired : 'proceed');
    const { clock, requests } = await setUp({ before });
    await clock.advance(120_000);
    expect(requests.length).toBeLessThan(25);
  });

  it('resumes from the last version after other ERROR events', async () => {
    const { clock, server, requests } = await setUp();
    server.failWatches(WIDGETS, { code: 500, reason: 'InternalError' });
    await clock.advance(1_000);
    expect(requests).toEqual(['0 list', '0 watch', '800 watch']);
  });

  it('backs off up to 30 s while the server fails, and resets the backoff after an event', async () => {
    let isDown = false;
    const before = () => (isDown ? BROKEN : 'proceed');
    const { clock, server, requests } = await setUp({ before });
    isDown = true;
    server.endWatches(WIDGETS, BROKEN);
    await clock.advance(110_000);
    const times = requests.slice(2).map((line) => Number(line.split(' ')[0]));
    const pauses = times.map((time, index) => time - (times[index - 1] ?? 0));
    expect(pauses).toEqual([800, 1600, 3200, 6400, 12_800, 25_600, 30_000]);
    isDown = false;
    await clock.advance(30_000);
    server.put(WIDGETS, widget('b'));
    await settled();
    const failedAt = clock.now();
    server.endWatches(WIDGETS, BROKEN);
    await clock.advance(800);
    expect(requests.at(-1)).toBe(`${failedAt + 800} watch`);
  });

  it('adds jitter', async () => {
    const { clock, server, requests } = await setUp({ random: 0.5 });
    server.endWatches(WIDGETS, BROKEN);
    await clock.advance(1_200);
    expect(requests.at(-1)).toBe('1200 watch');
  });

  it('respects Retry-After', async () => {
    const busy = new ApiError('busy', { code: 500, retryAfterMs: 7_000 });
    let responses = [busy];
    const before = ({ verb }: FakeRequest) =>
      verb === 'watch' ? (responses.shift() ?? 'proceed') : 'proceed';
    const { clock, requests } = await setUp({ before });
    responses = [];
    await clock.advance(6_999);
    expect(requests).toHaveLength(2);
    await clock.advance(1);
    expect(requests.slice(2)).toEqual(['7000 watch']);
  });

  it('is not synced before a list succeeded', async () => {
    const failures = [BROKEN];
    const { clock, reflector } = await setUp({ before: () => failures.shift() ?? 'proceed' });
    let isSynced = false;
    void reflector.synced.then(() => (isSynced = true));
    await clock.advance(799);
    expect(isSynced).toBe(false);
    await clock.advance(1);
    expect(isSynced).toBe(true);
  });

  it('treats a watch that ends immediately as a failure', async () => {
    const { clock, server, requests } = await setUp();
    server.endWatches(WIDGETS);
    await settled();
    expect(requests).toHaveLength(2);
    await clock.advance(800);
    expect(requests.at(-1)).toBe('800 watch');
  });

  it('keeps a watch that delivers, however long the server leaves it open', async () => {
    const frozen = new FakeApiServer({ clock: new FakeClock(), kinds: RUNTIME_KINDS });
    const { clock, reflector } = await setUp({ options: { api: frozen } });
    for (const name of ['b', 'c']) {
      await clock.advance(400_000);
      frozen.put(WIDGETS, widget(name));
    }
    await settled();
    expect(frozen.requests.map(({ verb }) => verb)).toEqual(['list', 'watch']);
    expect(namesIn(reflector)).toEqual(['b', 'c']);
  });

  it('continues when the handler throws', async () => {
    const notified: string[] = [];
    let failures = 0;
    const { server, logger, reflector } = await setUp({
      options: {
        metrics: {
          listed: () => undefined,
          failed: () => undefined,
          handlerFailed: () => failures++,
        },
        onChange: (key) => {
          notified.push(key);
          throw new Error('handler is broken');
        },
      },
    });
    server.put(WIDGETS, widget('b'));
    await settled();
    expect([notified, failures]).toEqual([['demo/a', 'demo/b'], 2]);
    expect(logger.lines.filter(({ level }) => level === 'error')).toHaveLength(2);
    expect(namesIn(reflector)).toEqual(['a', 'b']);
  });
});

describe('the health of a Reflector', () => {
  it('depends on its last contact with the API server', async () => {
    let isDown = false;
    const { clock, server, reflector } = await setUp({
      before: () => (isDown ? BROKEN : 'proceed'),
    });
    await clock.advance(100_000);
    expect(reflector.lastContactMs()).toBe(100_000);
    server.bookmark(WIDGETS);
    await settled();
    expect(reflector.lastContactMs()).toBe(0);
    isDown = true;
    server.endWatches(WIDGETS, BROKEN);
    await clock.advance(900_000);
    expect(reflector.problem()).toBeUndefined();
    await clock.advance(1);
    expect(reflector.problem()).toBe('no contact with the API server about widgets for 900 s');
    isDown = false;
    await clock.advance(30_000);
    server.bookmark(WIDGETS);
    await settled();
    expect(reflector.problem()).toBeUndefined();
  });
});
