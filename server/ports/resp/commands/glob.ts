// The glob patterns of Redis match bytes, and unlike those of file names they have no separators.
// A regular expression could take exponential time for a pattern that a caller has chosen.

/** `*`, or the bytes that one position of the pattern accepts, as a table of 0 and 1. */
type Token = '*' | Uint8Array;

const BYTE_VALUES = 256;
/** A class in brackets, which the end of the pattern also closes, an escaped byte, or any byte. */
const TOKEN = /\[(\^?)((?:\\.|[^\]]-.|[^\]])*)\]?|\\(.)|(.)/gs;
const CLASS_MEMBER = /\\(.)|(.)-(.)|(.)/gs;

/** Returns a test of byte strings, whose time is bounded by the product of both lengths. */
export function globMatcher(pattern: string): (bytes: string) => boolean {
  const tokens = Array.from(pattern.matchAll(TOKEN), tokenOf);
  return (bytes) => matches(tokens, bytes);
}

/** Returns the longest run of bytes that every match of a pattern contains. */
export function longestLiteral(pattern: string): string {
  let longest = '';
  let run = '';
  for (const [text, , members, escaped] of pattern.matchAll(TOKEN)) {
    const isWildcard = text === '*' || text === '?' || members !== undefined;
    run = isWildcard ? '' : run + (escaped ?? text);
    if (run.length > longest.length) longest = run;
  }
  return longest;
}

function tokenOf([text, negation, members, escaped]: RegExpExecArray): Token {
  if (text === '*') return text;
  const accepted = new Uint8Array(BYTE_VALUES);
  if (text === '?') return accepted.fill(1);
  if (members === undefined) {
    accepted[(escaped ?? text).charCodeAt(0)] = 1;
    return accepted;
  }
  for (const [member, single, from, to] of members.matchAll(CLASS_MEMBER)) {
    const first = (single ?? from ?? member).charCodeAt(0);
    const last = to?.charCodeAt(0) ?? first;
    accepted.fill(1, Math.min(first, last), Math.max(first, last) + 1);
  }
  return negation === '' ? accepted : accepted.map((isMember) => 1 - isMember);
}

/** After a mismatch, only the last `*` needs to take one more byte. */
function matches(tokens: readonly Token[], bytes: string): boolean {
  let next = 0;
  let afterStar = -1;
  let starEnd = 0;
  for (let at = 0; at < bytes.length;) {
    const token = tokens[next];
    if (token === '*') {
      afterStar = ++next;
      starEnd = at;
    } else if (token?.[bytes.charCodeAt(at)] === 1) {
      next++;
      at++;
    } else if (afterStar === -1) {
      return false;
    } else {
      next = afterStar;
      at = ++starEnd;
    }
  }
  while (tokens[next] === '*') next++;
  return next === tokens.length;
}
