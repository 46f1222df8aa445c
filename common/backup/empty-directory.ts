/** Entries that ext4 and NetApp volumes have in their root from the start. */
const FILE_SYSTEM_ENTRIES: ReadonlySet<string> = new Set(['lost+found', '.snapshot']);

/** Filters a directory listing, so that a freshly mounted volume counts as empty. */
export function withoutFileSystemEntries(names: readonly string[]): string[] {
  return names.filter((name) => !FILE_SYSTEM_ENTRIES.has(name));
}
