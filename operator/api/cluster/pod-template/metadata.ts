import { REASONS, RESERVED_ANNOTATION, RESERVED_LABEL } from './limits.ts';

// Syntax: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/
const NAME = '[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?';
const DNS_LABEL = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
const KEY = new RegExp(`^((?=[^/]{1,253}/)${DNS_LABEL}([.]${DNS_LABEL})*/)?${NAME}$`);
export const LABEL_VALUE = new RegExp(`^(${NAME})?$`);

const KEY_SYNTAX = 'a key must have the form name or example.com/name';
const VALUE_SYNTAX = 'a label value has at most 63 letters, digits, "-", "_" and "."';

/** Returns why a user may not add this label to an object; undefined if it is allowed. */
export function labelRejection(key: string, value: string): string | undefined {
  if (new RegExp(RESERVED_LABEL).test(key)) return REASONS.label;
  if (!KEY.test(key)) return KEY_SYNTAX;
  return LABEL_VALUE.test(value) ? undefined : VALUE_SYNTAX;
}

/** Returns why a user may not add an annotation with this key; undefined if it is allowed. */
export function annotationRejection(key: string): string | undefined {
  // Kubernetes accepts upper case in the prefix of an annotation.
  const lowerCase = key.toLowerCase();
  if (new RegExp(RESERVED_ANNOTATION).test(lowerCase)) return REASONS.annotation;
  return KEY.test(lowerCase) ? undefined : KEY_SYNTAX;
}
