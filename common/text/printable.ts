import { shortened } from './shortened.ts';

/** Characters that a terminal would act on, and unpaired surrogates, which UTF-8 cannot encode. */
const UNPRINTABLE = /(?![\n\t])[\p{Control}\p{Bidi_Control}\p{Surrogate}]/gu;

/** Replaces the control characters of a text, except line feeds and tabs, with U+FFFD. */
export function printable(text: string): string {
  return text.replaceAll(UNPRINTABLE, '\uFFFD');
}

/** Returns untrusted text as one printable line of at most `lengthMax` UTF-16 code units. */
export function printableLine(text: string, lengthMax: number): string {
  return printable(shortened(text, lengthMax)).replaceAll('\n', ' ');
}
