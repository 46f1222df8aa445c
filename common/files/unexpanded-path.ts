/**
 * Returns the cause and the remedy if a path starts with `~` or a variable. A shell expands neither
 * in a file, nor `~` in `--flag=~/data`. Expanding it here would abandon data in a folder of that name.
 */
export function checkExpanded(path: string): string | undefined {
  if (!/^[~$]/.test(path)) return undefined;
  return `${path} starts with ${path.charAt(0)}, which only a shell expands; give the full path, or ./${path} if that is its name`;
}
