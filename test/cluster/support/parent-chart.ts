import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { stringify } from 'yaml';

/** Writes a temporary chart that depends on `charts` (paths by alias) if ALIAS.enabled is true. */
export function parentChart(
  charts: Readonly<Record<string, string>>,
  values: object,
): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(tmpdir(), 'parent-chart-'));
  const dependencies = Object.entries(charts).map(([alias, chart]) => {
    const name = basename(chart);
    cpSync(chart, join(path, 'charts', name), { recursive: true });
    return { name, version: '*', condition: `${alias}.enabled`, ...(alias !== name && { alias }) };
  });
  const metadata = { apiVersion: 'v2', name: 'parent', version: '1.0.0', dependencies };
  writeFileSync(join(path, 'Chart.yaml'), stringify(metadata));
  writeFileSync(join(path, 'values.yaml'), stringify(values));
  return {
    path,
    [Symbol.dispose]: () => {
      rmSync(path, { recursive: true });
    },
  };
}
