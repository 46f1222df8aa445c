import { expect, it } from '@jest/globals';
import { Metadata, status } from '@grpc/grpc-js';
import { FAILURE_CAUSES, exhausted, invalid } from '../../../../common/counters/failure.ts';
import { failureOfCall, grpcErrorOf } from '../../../../common/grpc/failure.ts';

it("keeps the server's own message, which may quote a key", () => {
  const failure = invalid('the key "report (2026-01)" holds a text');
  expect(failureOfCall(grpcErrorOf(failure), true).message).toBe(failure.message);
});

it.each(FAILURE_CAUSES)('passes on the cause %s', (cause) => {
  const failure = exhausted('ENOSPC', 'any text', cause);
  expect(failureOfCall(grpcErrorOf(failure), true)).toEqual(failure);
});

it('reports a connection error without the additions of grpc-js', () => {
  const cause = 'No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:8300';
  const details = `${cause} (2026-01-02T03:04:05.678Z). Resolution note: `;
  const end = { code: status.UNAVAILABLE, details, metadata: new Metadata() };
  expect(failureOfCall(end, false).message).toBe(cause);
});
