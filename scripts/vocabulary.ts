/**
 * Nonstandard terms and their replacements. Only words that have no legitimate use in this
 * project are listed; ambiguous ones such as "look" and "history" are left to code review.
 */
const REPLACEMENTS: readonly (readonly [pattern: string, replacement: string])[] = [
  ['amiss', 'unhealthy'],
  ['(un)?answer(s|ed|ing)?', 'response, respond, result'],
  ['beds?', 'test cluster'],
  ['(un)?damag(e|es|ed|ing)', 'corruption, corrupt'],
  ['greet(s|ed|ings?)?', 'handshake'],
  ['(hangs?|hanging|hung) ?up', 'disconnect'],
  ['heirs?', 'transferee'],
  ['in force', 'active'],
  ['judg(e|es|ed|ing|e?ments?)|jury', 'check, validate'],
  ['loyal(ty)?', 'follower lease'],
  ['mend(s|ed|ing)?', 'fix, repair'],
  ['(no|some|any|every)body|whoever', 'the name of the component'],
  ['objections?', 'abort reason, lineage mismatch'],
  ['outlived', 'superseded'],
  ['patience', 'timeout'],
  ['refus(e|es|ed|ing|als?)', 'reject, rejection'],
  ['strangers?', 'unauthorized caller, non-member'],
  ['surroundings', 'dependencies'],
  ['tickets?', 'request ID'],
  ['troubles?', 'error, failure'],
  ['turn(s|ed|ing)? away', 'reject'],
  ['unfit', 'invalid'],
  ['wanted', 'desired'],
];

/** Terms of other software, and a key in existing data directories. */
const ALLOWED =
  /connections? (is |was )?refused|refused_stream|session tickets?|SSL_OP_NO_TICKET/gi;

const RULES = REPLACEMENTS.map(([pattern, replacement]) => ({
  pattern: new RegExp(`\\b(${pattern})\\b`, 'i'),
  replacement,
}));

export type NonstandardTerm = { readonly found: string; readonly replacement: string };

/** Finds nonstandard terms in a line, also inside camelCase, snake_case and kebab-case names. */
export function findNonstandardTerms(line: string): NonstandardTerm[] {
  const words = line
    .replaceAll(ALLOWED, ' ')
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
    .replaceAll(/[_-]/g, ' ');
  return RULES.flatMap(({ pattern, replacement }) => {
    const found = pattern.exec(words)?.[0];
    return found === undefined ? [] : [{ found, replacement }];
  });
}
