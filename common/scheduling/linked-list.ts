/** The handle with which an item is removed from its list. Only the list changes its fields. */
export type Link<Item> = {
  readonly item: Item;
  previous: Link<Item> | undefined;
  next: Link<Item> | undefined;
};

/**
 * Items that come and go, such as calls in flight, in order of insertion.
 *
 * A long-lived `Set` is unsuitable for these. V8 allocates its tables in the old generation, and
 * each replaced table still refers to its items. They then survive until a full collection.
 */
export class LinkedList<Item> {
  #first: Link<Item> | undefined;
  #last: Link<Item> | undefined;

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  /** The oldest item, or undefined if the list is empty. */
  get first(): Item | undefined {
    return this.#first?.item;
  }

  add(item: Item): Link<Item> {
    const link: Link<Item> = { item, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = link;
    else this.#last.next = link;
    this.#last = link;
    return link;
  }

  /** Removes a link that `add` of this list returned. Returns false if it was already removed. */
  remove(link: Link<Item>): boolean {
    const { previous, next } = link;
    if (previous === undefined && link !== this.#first) return false;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    // Otherwise one removed link in the old generation would keep all later ones alive.
    link.previous = undefined;
    link.next = undefined;
    return true;
  }

  /** Removes and returns the oldest item, or undefined if the list is empty. */
  shift(): Item | undefined {
    const link = this.#first;
    if (link !== undefined) this.remove(link);
    return link?.item;
  }

  /** Returns the links of the matching items, oldest first. Later changes do not affect the array. */
  links(matches: (item: Item) => boolean): Link<Item>[] {
    const links: Link<Item>[] = [];
    for (let link = this.#first; link !== undefined; link = link.next) {
      if (matches(link.item)) links.push(link);
    }
    return links;
  }

  /** Returns a copy of the items, oldest first. */
  items(): Item[] {
    return this.links(() => true).map(({ item }) => item);
  }
}
