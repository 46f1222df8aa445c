import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { LinkedList, type Link } from '../../../../common/scheduling/linked-list.ts';

describe('LinkedList', () => {
  it('behaves like a Set, and a removed link refers to no other', async () => {
    const steps = fc.array(fc.option(fc.nat(), { freq: 2 }), { maxLength: 40, size: 'max' });
    await fc.assert(
      fc.property(steps, (removals) => {
        const list = new LinkedList<number>();
        const model = new Set<number>();
        const links: Link<number>[] = [];
        for (const removal of removals) {
          const link = removal === null ? undefined : links[removal % links.length];
          if (link === undefined) {
            model.add(links.length);
            links.push(list.add(links.length));
          } else {
            expect(list.remove(link)).toBe(model.delete(link.item));
            expect(link.previous ?? link.next).toBeUndefined();
          }
          expect(list.items()).toEqual([...model]);
          expect(list.isEmpty).toBe(model.size === 0);
          expect(list.first).toBe([...model][0]);
        }
      }),
      { numRuns: 50 },
    );
  });
});
