// Members of different versions exchange these bytes. If a test fails, fix the code and not the fixture.
import { describe, expect, it } from '@jest/globals';
import { StepReader } from '../../../../../server/ports/resp/procedures/step.ts';
import {
  encodeOutcome,
  encodeSample,
  releasedProcedures,
  sampleOf,
} from '../../../../support/releases/procedures.ts';
import { PEER_RELEASES } from '../../../../support/releases/releases.ts';

const joined = (samples: readonly { bytes: string }[]): Buffer =>
  Buffer.from(samples.map(({ bytes }) => bytes).join(''), 'latin1');

function decodeAll<Value>(bytes: Buffer, read: (reader: StepReader) => Value): Value[] {
  const values: Value[] = [];
  for (const reader = new StepReader(bytes); !reader.isAtEnd;) values.push(read(reader));
  return values;
}

const decodeSteps = (bytes: Buffer) => decodeAll(bytes, (reader) => reader.step());
const decodeOutcomes = (bytes: Buffer) => decodeAll(bytes, (reader) => reader.outcome());

describe.each(PEER_RELEASES)('with version $version, a member', ({ version }) => {
  const { steps, outcomes } = releasedProcedures(version);

  it.each(steps)('exchanges a step with $name', (sample) => {
    expect(decodeSteps(joined([sample])).map(sampleOf)).toEqual([sample.value]);
    expect(encodeSample(sample.value)).toBe(sample.bytes);
  });

  it.each(outcomes)('exchanges an outcome with the status $name', (sample) => {
    expect(decodeOutcomes(joined([sample]))).toEqual([sample.value]);
    expect(encodeOutcome(sample.value)).toBe(sample.bytes);
  });

  it('reads several steps and several outcomes from one message', () => {
    expect(decodeSteps(joined(steps)).map(sampleOf)).toEqual(steps.map(({ value }) => value));
    expect(decodeOutcomes(joined(outcomes))).toEqual(outcomes.map(({ value }) => value));
  });
});
