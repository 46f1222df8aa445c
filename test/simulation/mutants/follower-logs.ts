import { LogIndex } from '../../../proto/model/ids.ts';
import { step } from '../../../server/raft/core/step.ts';
import { replaced } from '../bug.ts';
import { POWER_CUTS, SMALL_APPENDS, type Mutant } from './mutant.ts';
import { hasty, hearing, received, saying, vague } from './steps.ts';

/** Bugs of a follower's log: what it takes, cuts and acknowledges (figure 2, AppendEntries). */
export const FOLLOWER_LOGS: readonly Mutant[] = [
  {
    name: 'acknowledges before its disk has the entries',
    bug: { step: hasty(['appendResponse', 'installSnapshotResponse']) },
  },
  {
    name: 'acknowledges its whole log instead of what was compared',
    bug: {
      step: saying((message, { log }) => {
        if (message.type !== 'appendResponse' || !message.outcome.accepted) return message;
        return { ...message, outcome: { accepted: true, matchIndex: log.lastIndex() } };
      }, vague),
    },
    settings: SMALL_APPENDS,
  },
  {
    name: 'keeps its own entries where the leader has others',
    bug: {
      step: hearing('appendRequest', (request, { log }) => ({
        ...request,
        entries: request.entries.map((entry) => {
          const { index, term } = entry.id;
          return { ...entry, id: { index, term: log.termAt(index) ?? term } };
        }),
      })),
    },
  },
  {
    name: 'cuts its log after an append though nothing differs',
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
    // The persist queue is one FIFO, so a late event cannot speak for an overwritten suffix; in the
    // log's group commit, one sync below, the same mistake can be made.
    name: 'takes the end of a sync for that of what was written after it began',
    bug: {
      storage: async (open) => {
        const storage = await open();
        let before = Promise.resolve();
        const write: typeof storage.log.write = (entries) => {
          const earlier = before;
          before = storage.log.write(entries);
          // Its failure is still told, by the writes after it.
          before.catch(() => undefined);
          return earlier;
        };
        return { ...storage, log: replaced(storage.log, { write }) };
      },
    },
    settings: POWER_CUTS,
  },
];
