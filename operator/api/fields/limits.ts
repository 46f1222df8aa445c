import type { z } from 'zod';
import { printable } from '../../../common/text/printable.ts';
import { shortened } from '../../../common/text/shortened.ts';
import { isMap } from '../../controller/merge-patch.ts';
import { structuralSchema, type StructuralSchema } from './structural-schema.ts';

/**
 * Returns a function that shortens every string and list of a value to the limits in `schema`. A
 * status quotes Kubernetes and users, and the API server rejects all of it if one field is too long.
 * Strings also become printable: a status with an unpaired surrogate would never compare equal.
 */
export function limiterFor<T>(schema: z.ZodType<T>): (value: T) => T {
  const limits = structuralSchema(schema);
  return (value) => limited(value, limits) as T;
}

function limited(value: unknown, limits: StructuralSchema = {}): unknown {
  if (typeof value === 'string') return printable(shortened(value, limits.maxLength ?? Infinity));
  if (Array.isArray(value)) {
    const items = isMap(limits.items) ? limits.items : {};
    return value.slice(0, limits.maxItems).map((item) => limited(item, items));
  }
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [key, limited(field, limits.properties?.[key])]),
  );
}
