// Schemas of the fields that occur in several places of the custom resources.
import { z } from 'zod';

/** Returns the schema of an optional field that names a Secret or a storage class. */
export const optionalName = (description: string) =>
  z.string().min(1).max(253).optional().meta({ description });

/** Returns the schema of an optional text without a syntax. */
export const optionalText = (lengthMax: number, description: string) =>
  z.string().max(lengthMax).optional().meta({ description });

/** Returns the schema of an optional time in the format of RFC 3339. */
export const optionalTime = (description: string) =>
  z.string().optional().meta({ description, format: 'date-time' });

export const observedGenerationSchema = z
  .int()
  .optional()
  .meta({ description: 'Most recent generation that the operator has reconciled.' });

const conditionSchema = z.object({
  type: z.string().max(64).meta({ description: 'Type of the condition.' }),
  status: z.enum(['True', 'False', 'Unknown']).meta({ description: 'Status of the condition.' }),
  observedGeneration: z
    .int()
    .optional()
    .meta({ description: 'Generation for which the condition was computed.' }),
  lastTransitionTime: z
    .string()
    .meta({ description: 'Time of the last change of status.', format: 'date-time' }),
  reason: z.string().max(64).meta({ description: 'Machine-readable reason for the status.' }),
  message: z.string().max(4096).meta({ description: 'Human-readable cause and remedy.' }),
});

/** Returns the schema of `status.conditions`. */
export const conditionsSchema = (itemsMax: number) =>
  z
    .array(conditionSchema)
    .max(itemsMax)
    .optional()
    .meta({
      description: 'Standard Kubernetes conditions.',
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['type'],
    });
