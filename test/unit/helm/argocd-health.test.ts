// test/long/gitops.test.ts runs the same samples through Argo CD's own Lua engine and kstatus.
import { expect, it } from '@jest/globals';
import { Lua } from 'wasmoon-lua5.1';
import { healthSamples } from '../../support/operator/health-samples.ts';

/** Returns a Lua expression, so that the script gets real tables. */
function luaValue(value: unknown): string {
  if (value === undefined) return 'nil';
  if (Array.isArray(value)) return `{${value.map(luaValue).join(', ')}}`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).map(([key, one]) => `[${luaValue(key)}] = ${luaValue(one)}`);
  return `{${fields.join(', ')}}`;
}

it("Argo CD's health scripts report each state of each kind, with a message", async () => {
  using resources = new DisposableStack();
  const lua = resources.adopt(await Lua.create(), ({ global }) => {
    global.close();
  });
  for (const { name, object, script, expected } of await healthSamples()) {
    const result: unknown = lua.doStringSync(`
      local check = function() ${script} end
      local health = setfenv(check, { obj = ${luaValue(object)}, ipairs = ipairs })()
      return health.status .. ": " .. health.message`);
    expect([name, result]).toEqual([name, expect.stringMatching(`^${expected.argo}: .`)]);
  }
});
