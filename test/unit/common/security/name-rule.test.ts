import { describe, expect, it } from '@jest/globals';
import { namesIn, NameRule } from '../../../../common/security/name-rule.ts';

describe('NameRule', () => {
  it.each([
    ['*.counters-peer.demo.svc', '*.counters-peer.demo.svc'],
    ['*.counters-peer.demo.svc', 'counters-0.counters-peer.demo.svc'],
    ['a.example, b.example', 'b.example'],
    ['Atomic-*.Example.NET', 'atomic-7.example.net'],
    ['10.0.0.*', '10.0.0.7'],
    ['2001:db8::1', '2001:db8::1'],
    ['spiffe://demo/ns/ops/sa/*', 'spiffe://demo/ns/ops/sa/ada'],
  ])('%s matches %s', (rule, name) => {
    expect(new NameRule(rule).matches(['other', name])).toBe(true);
  });

  it.each([
    ['', ''],
    ['', 'any.example'],
    ['counters-0.demo.svc', '*.demo.svc'],
    ['*.counters-peer.demo.svc', '*.demo.svc'],
    ['*.counters-peer.demo.svc', 'a.b.counters-peer.demo.svc'],
    ['*.counters-peer.demo.svc', 'counters-peer.demo.svc'],
    ['*.counters-peer.demo.svc', 'x.counters-peer.demo.svc.evil.example'],
    ['*.example.net', 'x.exampleenet'],
    ['spiffe://demo/sa/*', 'spiffe://demo/sa/a/b'],
  ])('%s does not match %s', (rule, name) => {
    expect(new NameRule(rule).matches([name])).toBe(false);
  });

  it('is empty when it has no patterns', () => {
    expect([new NameRule(' , ').isEmpty, new NameRule('a').isEmpty]).toEqual([true, false]);
  });
});

describe('namesIn', () => {
  it('parses DNS names, IP addresses and URIs in the format of Node', () => {
    const text = 'DNS:A.example, IP Address:2001:DB8:0:0:0:0:0:1, URI:spiffe://x/y, email:a@b';
    expect(namesIn(text)).toEqual(['a.example', '2001:db8::1', 'spiffe://x/y']);
  });

  it('returns no names without a subjectAltName', () => {
    expect(namesIn(undefined)).toEqual([]);
  });

  it('does not match a name that is embedded in another name', () => {
    const names = namesIn('URI:"spiffe://x\\u002c DNS:a.example", DNS:b.example');
    expect(new NameRule('a.example').matches(names)).toBe(false);
    expect(new NameRule('spiffe://*, *').matches(names.slice(0, 1))).toBe(false);
  });
});
