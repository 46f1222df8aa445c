import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import * as z from 'zod';

const serviceSchema = z.record(z.string(), z.object({ path: z.string() }));

/** Returns the sorted paths of all gRPC methods in the generated code. */
export async function definedMethods(): Promise<string[]> {
  const files = readdirSync('proto/gen', { recursive: true, encoding: 'utf8' });
  const paths: string[] = [];
  for (const file of files.filter((name) => name.endsWith('.ts'))) {
    const exports = z.looseObject({}).parse({ ...(await import(resolve('proto/gen', file))) });
    const services = Object.values(exports).map((one) => serviceSchema.safeParse(one).data ?? {});
    paths.push(...services.flatMap((methods) => Object.values(methods).map(({ path }) => path)));
  }
  return paths.sort();
}
