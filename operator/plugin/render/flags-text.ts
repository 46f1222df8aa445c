/** Formats flags so that they can be pasted into a shell. Those without a value are omitted. */
export function flagsText(flags: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(flags)
    .flatMap(([flag, value]) => (value === undefined ? [] : [flag, quoted(value)]))
    .join(' ');
}

/** Quotes `text` as one shell word, if necessary. */
function quoted(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
