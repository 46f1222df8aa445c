import { expect } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import { CertManager } from '../cluster/add-ons/cert-manager.ts';
import { BareApiServer, findKubectl } from '../cluster/support/bare-api-server.ts';
import {
  CLIENTS,
  LONG_CLIENTS,
  testStockClients,
} from '../languages/certificates/stock-clients.ts';
import { cached } from '../languages/programs.ts';
import { requires } from '../support/requires.ts';

const issued = cached(async () => {
  await using server = await BareApiServer.start({ controllers: false });
  const env = server.environment;
  await using certManager = new CertManager(await findKubectl(), (command) => ({ command, env }));
  await certManager.start();
  const first = await certManager.applyRecipe();
  const newCa = await certManager.replaceCa();
  return { first, newCa, renewed: await certManager.renew() };
});

testStockClients(LONG_CLIENTS);

testStockClients(
  [...CLIENTS, ...LONG_CLIENTS],
  [{ name: "the guide's cert-manager recipe", create: async () => (await issued()).first }],
);

requires('go', 'openssl')(
  'cert-manager drops the old CA at the renewal after a new one',
  async () => {
    const { newCa, renewed } = await issued();
    expect(renewed.ca).toBe(newCa);
    expect(new X509Certificate(renewed.cert).verify(new X509Certificate(newCa).publicKey)).toBe(
      true,
    );
  },
);
