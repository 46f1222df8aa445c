// Lists that a server makes for each request, and that mostly get one item. The first `push` to an
// empty array would make room for 17.

/** The empty list. Add to it only with `appended`. */
export const NONE: never[] = [];

/** Adds an item, and returns the list, which is a new one if it was empty. */
export function appended<Item>(list: Item[], item: Item): Item[] {
  if (list.length === 0) return [item];
  list.push(item);
  return list;
}
