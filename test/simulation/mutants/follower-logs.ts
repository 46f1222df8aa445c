import { LogIndex } from '../../../common/model/ids.ts';
import { step } from '../../../server/raft/core/step.ts';
import { replaced } from './bug.ts';
import { POWER_CUTS, SMALL_APPENDS, type Mutant } from './mutant.ts';
import { sendEarly, rewriteIncoming, received, rewriteOutgoing, lowHint } from './steps.ts';

/** Bugs in how a follower appends, truncates and acknowledges entries (figure 2, AppendEntries). */
export const FOLLOWER_LOGS: readonly Mutant[] = [
  {
    name: 'acknowledges before its disk has the entries',
    bug: { step: sendEarly(['appendResponse', 'installSnapshotResponse']) },
  },
  {
    name: 'acknowledges its whole log instead of the matched prefix',
    bug: {
      step: rewriteOutgoing((message, { log }) => {
        if (message.type !== 'appendResponse' || !message.outcome.accepted) return message;
        return { ...message, outcome: { accepted: true, matchIndex: log.lastIndex() } };
      }, lowHint),
    },
    settings: SMALL_APPENDS,
  },
  {
    name: 'keeps entries that conflict with the leader',
    bug: {
      step: rewriteIncoming('appendRequest', (request, { log }) => ({
        ...request,
        entries: request.entries.map((entry) => {
          const { index, term } = entry.id;
          return { ...entry, id: { index, term: log.termAt(index) ?? term } };
        }),
      })),
    },
  },
  {
    name: 'truncates its log after an append without a conflict',
    bug: {
      step: (state, event) => {
        const request = received(event, 'appendRequest');
        const isOlder = request !== undefined && request.previous.index < state.commitIndex;
        const effects = step(state, event);
        const [first, ...others] = effects;
        if (request === undefined || isOlder || first?.type !== 'persist') return effects;
        const truncateFrom = LogIndex(request.previous.index + request.entries.length + 1);
        if (truncateFrom > state.log.lastIndex()) return effects;
        state.log.truncateFrom(truncateFrom);
        state.configurations.truncateFrom(truncateFrom);
        state.durableIndex = LogIndex(Math.min(state.durableIndex, truncateFrom - 1));
        return [{ ...first, write: { ...first.write, truncateFrom } }, ...others];
      },
    },
    settings: { faultKinds: new Set(['reordering', 'duplicates', 'loss', 'partition']) },
  },
  {
    // The persist queue is a FIFO, so a late completion cannot acknowledge an overwritten suffix
    // there. The log's group commit could make this mistake, so the bug is injected at that level.
    name: 'treats writes made during a sync as durable',
    bug: {
      storage: async (open) => {
        const storage = await open();
        let before = Promise.resolve();
        const write: typeof storage.log.write = (entries) => {
          const earlier = before;
          before = storage.log.write(entries);
          // Later writes still report this failure.
          before.catch(() => undefined);
          return earlier;
        };
        return { ...storage, log: replaced(storage.log, { write }) };
      },
    },
    settings: POWER_CUTS,
  },
];
