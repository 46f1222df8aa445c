// Preloaded into a server that runs from its sources. Leaks memory, a descriptor and a metric series
// for each connection that the server accepts.
import { subscribe } from 'node:diagnostics_channel';
import { openSync } from 'node:fs';
import { Registry } from '@prometheus-io/client';

const leaked = new Map<number, readonly [Buffer, string]>();

subscribe('net.server.socket', () => {
  const buffer = Buffer.alloc(512 << 10);
  leaked.set(openSync(import.meta.filename, 'r'), [buffer, buffer.toString()]);
});

const metrics = Reflect.get(Registry.prototype, 'metrics');
Registry.prototype.metrics = async function (this: Registry) {
  const series = Array.from(leaked.keys(), (id) => `planted{connection="${id}"} 1\n`);
  return series.join('') + (await metrics.call(this));
};
