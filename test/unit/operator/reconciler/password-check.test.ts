import { afterAll, expect, it } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PasswordCheck } from '../../../../operator/reconciler/password-check.ts';
import { SECRETS } from '../../../../operator/resources/resource-types.ts';
import { openRespPassword } from '../../../../server/config/secrets.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../../../support/operator/fake-kubernetes.ts';
import { silentLogger } from '../../../../proto/model/logger.ts';

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-'));

afterAll(() => {
  rmSync(folder, { recursive: true });
});

function serverStartsWith(content: string): boolean {
  const respPasswordFile = join(folder, 'password');
  writeFileSync(respPasswordFile, content);
  try {
    return openRespPassword({ respPasswordFile }, silentLogger) !== undefined;
  } catch {
    return false;
  }
}

it.each([
  ['one line', 'a\n', true],
  ['two lines and a blank one', 'a\r\n \r\nb\r\n', true],
  ['the longest password', 'ä'.repeat(2_048), true],
  ['a longer one', `${'ä'.repeat(2_048)}a`, false],
  ['three lines', 'a\nb\nc', false],
  ['only spaces', ' \n', false],
])('agrees with the server about a Secret with %s', async (_, content, isUsable) => {
  const { api } = new FakeKubernetes(new FakeClock());
  const data = { password: Buffer.from(content).toString('base64') };
  const secret = { metadata: { namespace: 'demo', name: 'access' }, data };
  api.put(SECRETS, secret, 'user');
  const check = new PasswordCheck('demo');
  await check.read(api, { name: 'access', key: 'password' }, 0);
  expect([check.problem === undefined, serverStartsWith(content)]).toEqual([isUsable, isUsable]);
});
