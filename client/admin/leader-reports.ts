import { messageOf } from '../../common/model/error.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { samePeer } from '../../common/model/peer-id.ts';
import { MembershipError } from '../errors/membership-error.ts';

/** After a follower has named a leader, the wait for a member that reports itself as the leader. */
const CONFIRMATION_WAIT_MS = 1_000;

/** The leader, if any member knows one, and the errors of the members that failed to name one. */
export type LeaderReports = {
  readonly leader: PeerId | undefined;
  readonly errors: string[];
  /** Set if every member has denied the caller, which no retry changes. */
  readonly denial: MembershipError | undefined;
};

/** Asks all `peers` for the leader, and prefers one that names itself. */
export async function leaderAmong(
  peers: readonly PeerId[],
  ask: (peer: PeerId) => Promise<PeerId>,
): Promise<LeaderReports> {
  let leader: PeerId | undefined;
  const errors: string[] = [];
  const denials: MembershipError[] = [];
  let timer: NodeJS.Timeout | undefined;
  let isDecided = false;
  await new Promise<void>((resolve) => {
    const queries = peers.map(async (peer, at) => {
      try {
        const reported = await ask(peer);
        if (isDecided) return;
        leader = reported;
        isDecided = samePeer(reported, peer);
        if (isDecided) resolve();
        else timer ??= setTimeout(resolve, CONFIRMATION_WAIT_MS);
      } catch (error) {
        if (error instanceof MembershipError && error.isDenied) denials.push(error);
        errors[at] = `${peer}: ${messageOf(error)}`;
      }
    });
    void Promise.all(queries).then(() => {
      resolve();
    });
  });
  clearTimeout(timer);
  return { leader, errors, denial: denials.length === peers.length ? denials[0] : undefined };
}
