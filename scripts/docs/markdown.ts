// Building blocks of the generated references.

/** Joins the blocks of a page, and omits empty ones. */
export function pageText(blocks: readonly string[]): string {
  return `${blocks.filter((block) => block !== '').join('\n\n')}\n`;
}

/** Renders a table without padding, so that a changed cell changes one line. Empty without rows. */
export function compactTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  if (rows.length === 0) return '';
  const cellText = (cell: string): string => cell.replaceAll('|', '\\|').replaceAll(/\s+/g, ' ');
  return [head, head.map(() => '---'), ...rows]
    .map((row) => `| ${row.map(cellText).join(' | ')} |`)
    .join('\n');
}

/** Converts a help text or a comment to Markdown. Code spans stay, and flags become code spans. */
export function fromPlainText(text: string): string {
  return text.trim().replaceAll(/`[^`]+`|--[a-z][\w-]*(=\w+(?:[.:]\w+)*)?|[\\*<[]/g, (match) => {
    if (match.startsWith('`')) return match;
    return match.startsWith('--') ? `\`${match}\`` : `\\${match}`;
  });
}
