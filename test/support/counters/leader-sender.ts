import type { LinkService } from '../../../common/counters/service.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { LogIndex, Term } from '../../../common/model/ids.ts';
import { toPeerId } from '../../../common/model/peer-id.ts';
import type { Sender } from '../../../common/session/sender.ts';
import {
  ForwardingRouter,
  type RouterLimits,
  type RouterOptions,
} from '../../../server/atomic/forwarding/router.ts';
import type { Clock } from '../../../server/raft/index.ts';

/** Returns the sender of a leader. The calls that `service` lacks never complete. */
export function leaderSender(
  clock: Clock,
  service: Partial<LinkService>,
  limits: Partial<RouterLimits> = {},
): Sender {
  return leaderRouter({ clock, limits }, () => service).senderOf(DEFAULT_KEYSPACE);
}

/** Like `leaderSender`, for all keyspaces. */
export function leaderRouter(
  options: Pick<RouterOptions, 'clock' | 'limits' | 'pacer' | 'isUpgraded'>,
  serviceOf: (keyspace: string) => Partial<LinkService>,
): ForwardingRouter {
  const peer = toPeerId('self:1');
  const ignore = (): void => undefined;
  return new ForwardingRouter({
    ...options,
    node: {
      peer,
      leaderId: () => peer,
      lastLogId: () => ({ term: Term(1), index: LogIndex(0) }),
      origin: () => ({ clusterId: '', lineage: 'first', incarnation: '' }),
    },
    local: (keyspace) => ({
      write: ignore,
      evaluate: ignore,
      read: ignore,
      list: ignore,
      lock: ignore,
      closeSession: ignore,
      registerSession: ({ succeeded }) => {
        succeeded(1);
      },
      ...serviceOf(keyspace),
    }),
    connect: () => {
      throw new Error('a leader forwards nothing');
    },
  });
}
