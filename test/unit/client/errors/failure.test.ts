import { describe, expect, it } from '@jest/globals';
import { Metadata, status } from '@grpc/grpc-js';
import { failureOfCall, noConnectionText } from '../../../../client/errors/failure.ts';

const lastError = (text: string): string =>
  `No connection established. Last error: ${text}. Resolution note: `;

it('a call that is ended without a word of the server was refused only if it had not begun', () => {
  const end = { code: status.PERMISSION_DENIED, details: 'a proxy', metadata: new Metadata() };
  expect(failureOfCall(end)).toMatchObject({ outcome: 'notProposed' });
  expect(failureOfCall(end, { isBegun: true })).toMatchObject({ outcome: 'unknown' });
});

describe('noConnectionText', () => {
  it.each([
    [lastError('Error: connect ECONNREFUSED 127.0.0.1:1'), ' cannot be reached'],
    ['Name resolution failed for target dns:nowhere:1', ' cannot be reached'],
    [lastError('Error: the server speaks without TLS'), ': the server speaks without TLS'],
    [lastError('Error [ERR_X]: the certificate is bad'), ': the certificate is bad'],
    [lastError('Failed to connect (2026-01-01)'), ' hung up: it may ask for a certificate'],
    [lastError('Error: read ECONNRESET'), ' hung up: it may ask for a certificate'],
  ])('says of %j%s', (details, text) => {
    expect(noConnectionText({ code: status.UNAVAILABLE, details })).toBe(text);
  });

  it('says nothing of calls that arrived', () => {
    const refused = { code: status.UNAVAILABLE, details: 'the server is stopping' };
    expect(noConnectionText(refused)).toBeUndefined();
    expect(noConnectionText({ code: status.INTERNAL, details: 'connect' })).toBeUndefined();
  });
});
