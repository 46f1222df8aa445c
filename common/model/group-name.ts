/** Group names become folder names and parts of metric labels and paths. */
const GROUP_NAME = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}$/;

/** Returns why a server cannot run a group with this name; undefined if it can. */
export function groupNameRejection(name: string): string | undefined {
  if (GROUP_NAME.test(name)) return undefined;
  return `group "${name.slice(0, 80)}" must be 1 to 100 letters, digits, "_", "-" or ".", and not start with "-" or "."`;
}
