import { describe, expect, it } from '@jest/globals';
import { Metadata, status } from '@grpc/grpc-js';
import { failureOfCall } from '../../../../common/grpc/failure.ts';
import { noConnectionText, TLS_REMEDY } from '../../../../client/errors/failure.ts';

const lastError = (text: string): string =>
  `No connection established. Last error: ${text}. Resolution note: `;

it('treats a rejection without an outcome trailer as notProposed only if the call had not begun', () => {
  const end = { code: status.PERMISSION_DENIED, details: 'a proxy', metadata: new Metadata() };
  expect(failureOfCall(end, false)).toMatchObject({ outcome: 'notProposed' });
  expect(failureOfCall(end, true)).toMatchObject({ outcome: 'unknown' });
});

describe('noConnectionText', () => {
  it.each([
    [lastError('Error: connect ECONNREFUSED 127.0.0.1:1'), ' cannot be reached'],
    ['Name resolution failed for target dns:nowhere:1', ' cannot be reached'],
    [lastError('Error: the server does not use TLS'), ': the server does not use TLS'],
    [lastError('Protocol error (2026-01-01)'), ' does not speak gRPC: check the port'],
    [lastError('Error [ERR_X]: the certificate is bad'), ': the certificate is bad'],
    [
      lastError('Failed to connect (2026-01-01)'),
      ` closed the connection: it may require TLS (${TLS_REMEDY}), or be a proxy without a live server`,
    ],
    [
      lastError('Error: read ECONNRESET'),
      ` closed the connection: it may require TLS (${TLS_REMEDY}), or be a proxy without a live server`,
    ],
  ])('maps %j to %j', (details, text) => {
    expect(noConnectionText({ code: status.UNAVAILABLE, details }, false)).toBe(text);
  });

  it('does not advise TLS to a client that uses it', () => {
    const closed = { code: status.UNAVAILABLE, details: lastError('Error: read ECONNRESET') };
    expect(noConnectionText(closed, true)).toContain('it may require a valid client certificate,');
  });

  it('returns undefined for calls that reached the server', () => {
    const rejected = { code: status.UNAVAILABLE, details: 'the server is stopping' };
    expect(noConnectionText(rejected, false)).toBeUndefined();
    expect(noConnectionText({ code: status.INTERNAL, details: 'connect' }, false)).toBeUndefined();
  });
});
