import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';

// With forceLong=bigint, ts-proto 2.18.0 generates an encoder that throws for such a field.
it('atomic.proto has no optional field with JS_NUMBER', () => {
  const source = readFileSync('proto/atomic/v1/atomic.proto', 'utf8');
  expect(source).not.toMatch(/^ *optional .*JS_NUMBER/m);
});
