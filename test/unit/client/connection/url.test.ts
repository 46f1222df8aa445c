import { X509Certificate } from 'node:crypto';
import { inspect } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { parseUrl } from '../../../../client/connection/url.ts';
import { MembershipClient } from '../../../../client/admin/index.ts';
import { connect } from '../../../../client/index.ts';
import { TestAuthority } from '../../../../scripts/certificate-authority.ts';

const basic = (pair: string): string => `Basic ${Buffer.from(pair).toString('base64')}`;

describe('parseUrl', () => {
  it.each([
    ['atomicraft://a:1', 'a:1', undefined],
    [' ATOMICRAFT://a:1/\n', 'a:1', undefined],
    ['atomicraft://shop:secret@a:1,b:2', 'a:1,b:2', 'shop:secret'],
    ['atomicraft://shop:secret@[::1]:1,[fd00::2]:2', '[::1]:1,[fd00::2]:2', 'shop:secret'],
    ['atomicraft://:secret@a:1', 'a:1', 'default:secret'],
    ['atomicraft://shop:a:b@c,d+e@a:1', 'a:1', 'shop:a:b@c,d+e'],
  ])('parses %j', (url, servers, pair) => {
    expect(parseUrl(url)).toEqual({ servers, authorization: pair && basic(pair), tls: undefined });
  });

  it('decodes any percent-encoded password', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'binary', minLength: 1 }), (password) => {
        const url = `atomicraft://shop:${encodeURIComponent(password)}@a:1`;
        expect(parseUrl(url).authorization).toBe(basic(`shop:${password}`));
      }),
    );
  });

  it.each(['127.0.0.1:8300', 'a.test:1,b:2', '[::1]:8300,a:1:0:0'])(
    'needs no scheme for %s',
    (servers) => {
      expect(parseUrl(servers)).toEqual({ servers, authorization: undefined, tls: undefined });
    },
  );

  it('takes the TLS settings from the scheme and the parameters', () => {
    expect(parseUrl('atomicrafts://a:1').tls).toEqual({});
    expect(parseUrl('atomicrafts://a:1/?ca=/my%20ca.crt&serverNames=*.x').tls).toEqual({
      caFile: '/my ca.crt',
      serverNames: '*.x',
    });
  });
});

describe('the parameter ca-data', () => {
  const authorityOf = async (name: string) =>
    new X509Certificate((await TestAuthority.create(name)).cert);
  const parse = (data: string) => parseUrl(`atomicrafts://a:1?ca-data=${data}`);

  it('holds several certificates', async () => {
    const both = await Promise.all(['old', 'new'].map(authorityOf));
    const data = both.map(({ raw }) => raw.toString('base64url')).join('.');
    expect(parse(data).tls).toEqual({ caPem: both.join('') });
  });

  it('is rejected wherever it is cut, and with anything added', async () => {
    const data = (await authorityOf('authority')).raw.toString('base64url');
    const cut = Array.from({ length: data.length - 1 }, (_, at) => data.slice(0, at + 1));
    const wrapped = `${data.slice(0, 64)}\n${data.slice(64)}`;
    for (const damaged of [...cut, wrapped, `${data}.`, `${data}AAAA`, data + data]) {
      expect(() => parse(damaged)).toThrow(
        /^its parameter ca-data is cut off or damaged; [ a-zURL]+$/,
      );
    }
  });
});

function thrownBy(create: () => unknown): unknown {
  try {
    create();
  } catch (error) {
    return error;
  }
  throw new Error('nothing was thrown');
}

describe('a password', () => {
  const MALFORMED = [
    ['redis://shop:hunter2@a:1', 'wrong scheme'],
    ['shop:hunter2@a:1', 'wrong scheme'],
    ['shop:hunter2', 'hosts are not valid'],
    ['a:1?password=hunter2', 'only atomicrafts://'],
    ['atomicraft://shop:hunter2', 'hosts are not valid'],
    ['atomicraft://shop:hunter2@', 'hosts are not valid'],
    ['atomicraft://shop:hunter2@a', 'hosts are not valid'],
    ['atomicraft://shop:hunter2@::1:1', 'hosts are not valid'],
    ['atomicraft://shop:hunter2@a:1/0', 'names a database'],
    ['atomicraft://hunter2@a:1', 'no password'],
    ['atomicraft://Hunter2:shop@a:1', 'the user is not a valid name'],
    ['atomicraft://shop:hunter2/x@a:1', 'percent-encode'],
    ['atomicraft://shop:hunter2%@a:1', 'percent-encode'],
    ['atomicraft://a:1?password=hunter2', 'only atomicrafts://'],
    ['atomicrafts://a:1?password=hunter2', 'a parameter is unknown'],
    [`atomicraft://shop:${'hunter2'.repeat(10_000)}@a:1`, 'more than 65536'],
    ['atomicrafts://shop:hunter2@a:1?serverNames=a?ca=/ca.crt', 'a second "?"'],
    ['atomicrafts://a:1?ca-data=hunter2', 'cut off or damaged'],
  ].map(([url = '', cause = '']) => ({ url, cause }));

  it.each(MALFORMED)('is not in the error for malformed URL $#', ({ url, cause }) => {
    for (const create of [() => connect(url), () => new MembershipClient({ group: 'g', url })]) {
      const text = inspect(thrownBy(create), { depth: Infinity, showHidden: true });
      expect(text).toContain(cause);
      expect(text).not.toMatch(/hunter2/i);
    }
  });

  it.each(['atomicraft://shop:hunter2,x@a:1', 'shop:hunter2,x@a:1'])(
    'is not in the error if %s is given as the servers',
    (servers) => {
      const text = inspect(thrownBy(() => connect({ servers })));
      expect(text).toContain('a URL is not a peer id');
      expect(text).not.toContain('hunter2');
    },
  );

  it('is not in the inspection of a client', async () => {
    const url = 'atomicraft://shop:hunter2@a:1';
    await using client = connect(url);
    await using members = new MembershipClient({ group: 'g', url });
    const text = inspect([client, members], { depth: Infinity, showHidden: true, getters: true });
    expect(text).not.toContain('hunter2');
    expect(text).not.toContain(basic('shop:hunter2'));
  });
});
