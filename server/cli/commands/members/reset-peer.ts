// `atomic admin reset_peer`, which can lose writes, and so asks first and says what it has done.
import {
  nonEmptyPeersOf,
  peerOf,
  type MembershipClientOptions,
} from '../../../../client/admin/admin-calls.ts';
import { confirmSoleVoter } from '../../../../client/admin/confirmations.ts';
import type { MembershipClient, MemberStatus } from '../../../../client/admin/membership-client.ts';
import { messageOf } from '../../../../common/model/error.ts';
import type { PeerId } from '../../../../common/model/ids.ts';
import { shortPeerIds } from '../../../../common/model/peer-id.ts';
import { terminalPrompt } from '../../../../common/process/prompt.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import type { Terminal } from '../../terminal.ts';

type ResetFlags = {
  readonly peer: string;
  readonly newPeers: string;
  readonly allowEmpty?: boolean;
  readonly yes?: boolean;
};

/** `before` is undefined if the member has not reported its status. */
type Reset = {
  readonly peer: PeerId;
  readonly voters: readonly PeerId[];
  readonly before: MemberStatus | undefined;
};

/** Resets one member's voters. @throws ExitError if the user declines, or MembershipError. */
export async function resetPeer(
  client: MembershipClient,
  { peer, newPeers, allowEmpty = false, yes = false }: ResetFlags,
  options: MembershipClientOptions,
  terminal: Pick<Terminal, 'warn'>,
): Promise<{ readonly text: string; readonly json: object; readonly warning?: string }> {
  const reset: Reset = {
    peer: peerOf('peer', peer),
    voters: nonEmptyPeersOf('new_peers', newPeers),
    // The reset itself reports a member that cannot be reached.
    before: await client.getStatus(peer).catch(() => undefined),
  };
  const leader = shortPeerIds(reset.before?.leaderId ?? '');
  if (leader !== '' && !changesNothing(reset)) {
    terminal.warn(
      `atomic: warning: the member has the leader ${leader}, so change_peers may suffice`,
    );
  }
  if (!yes) await confirm(reset);
  await client.resetPeer(peer, newPeers, { allowEmpty });
  const warning = await confirmSoleVoter(peer, newPeers, options).then(
    () => exclusionWarning(reset),
    // An exit code of failure would suggest that the reset has not happened.
    (error: unknown) => `the reset is done, but ${messageOf(error)}`,
  );
  return {
    text: shortPeerIds(outcomeText(reset)),
    json: { done: true, oldPeers: reset.before?.peers, newPeers: reset.voters },
    ...(warning !== undefined && { warning }),
  };
}

/** Without a terminal it asks nothing, as braft_cli does. */
async function confirm({ peer, voters }: Reset): Promise<void> {
  const ask = terminalPrompt();
  if (ask === undefined) return;
  const lines = [
    `This forces the voters ${voters.join(',')} on ${peer}, and cannot be undone.`,
    'Acknowledged writes that the new voters have not received are lost.',
    'Reset it? [y/N] ',
  ];
  if (/^y(es)?$/i.test((await ask(shortPeerIds(lines.join('\n'))))?.trim() ?? '')) return;
  throw new ExitError('the reset was not confirmed, and nothing has changed', EXIT.failed);
}

function changesNothing({ voters, before }: Reset): boolean {
  if (before === undefined || before.outgoingPeers.length > 0) return false;
  return before.peers.toSorted().join() === voters.toSorted().join();
}

function outcomeText(reset: Reset): string {
  const { peer, voters, before } = reset;
  const list = voters.join(',');
  if (before === undefined) return `${peer} has the voters ${list}`;
  if (changesNothing(reset))
    return `${peer} already had the voters ${list}, so nothing has changed`;
  return `Reset the voters of ${peer} from ${before.peers.join(',') || 'none'} to ${list}`;
}

/** As in braft, a member accepts a configuration that excludes it. */
function exclusionWarning({ peer, voters }: Reset): string | undefined {
  if (voters.includes(peer)) return undefined;
  return (
    `--new-peers does not include ${shortPeerIds(peer)}, so it cannot be elected and has no leader until one ` +
    'adds it; to keep it as a voter, run reset_peer again with it in --new-peers'
  );
}
