import type { LinkService } from '../../../proto/counters/service.ts';
import { DEFAULT_KEYSPACE } from '../../../proto/model/keyspace.ts';
import { toPeerId } from '../../../proto/model/peer-id.ts';
import type { Sender } from '../../../proto/session/sender.ts';
import { ForwardingRouter, type RouterLimits } from '../../../server/atomic/forwarding/router.ts';
import type { Clock } from '../../../server/raft/index.ts';

/** Returns the sender of a leader. The calls that `service` lacks never complete. */
export function leaderSender(
  clock: Clock,
  service: Partial<LinkService>,
  limits: Partial<RouterLimits> = {},
): Sender {
  const peer = toPeerId('self:1');
  const ignore = (): void => undefined;
  return new ForwardingRouter({
    clock,
    limits,
    node: {
      peer,
      leaderId: () => peer,
      origin: () => ({ clusterId: '', lineage: 'first', incarnation: '' }),
    },
    local: () => ({
      write: ignore,
      evaluate: ignore,
      read: ignore,
      list: ignore,
      closeSession: ignore,
      registerSession: ({ succeeded }) => {
        succeeded(1);
      },
      ...service,
    }),
    connect: () => {
      throw new Error('a leader forwards nothing');
    },
  }).senderOf(DEFAULT_KEYSPACE);
}
