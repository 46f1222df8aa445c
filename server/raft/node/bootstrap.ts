import { Term } from '../../../common/model/ids.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { Identity } from '../storage/meta/identity-storage.ts';
import { soleFounderLineage } from './lineage.ts';
import type { NodeEngine } from './node-engine.ts';

const CLUSTER_ID_LENGTH_MAX = 200;

/**
 * Makes an empty disk the only voter of a new group. The cluster ID and lineage are saved first, so
 * after a crash no other group can adopt the disk and a retry completes the bootstrap.
 *
 * @throws RaftError as documented on Node.bootstrap.
 */
export async function bootstrap<Context>(
  engine: NodeEngine<Context>,
  clusterId: string,
): Promise<void> {
  if (clusterId === '' || clusterId.length > CLUSTER_ID_LENGTH_MAX) {
    const text = `the cluster id must have 1 to ${CLUSTER_ID_LENGTH_MAX} characters`;
    throw new RaftError('EINVAL', text);
  }
  const { state } = engine;
  const { id } = state.options;
  const disk = engine.identity();
  const { voters } = state.configurations.latest().configuration;
  const isMember = disk.joined && voters.has(id);
  if (!isMember || disk.clusterId !== clusterId) {
    checkEmpty(engine, disk, clusterId);
    await createGroup(engine, disk, clusterId);
  }
  // Do not wait in a larger group, where a commit depends on the other voters.
  if (voters.size <= 1) await engine.committedAsVoter();
}

async function createGroup<Context>(
  engine: NodeEngine<Context>,
  { incarnation }: Identity,
  clusterId: string,
): Promise<void> {
  const { id } = engine.state.options;
  const voters = new Set([id]);
  const initialIdentity = { clusterId, lineage: soleFounderLineage(incarnation), joined: true };
  let completed: Promise<unknown> = Promise.resolve();
  await engine.messages.changeIdentity(initialIdentity, () => {
    const { electionTimeoutMs } = engine.state.timing;
    const term = Term(engine.state.hardState.term + 1);
    const reset = engine.request({ type: 'resetPeers', voters, term });
    // The only voter need not wait for an election timeout.
    completed = Promise.all([reset, engine.request({ type: 'campaign', electionTimeoutMs })]);
  });
  await completed;
}

/** @throws RaftError unless the disk is empty or holds an interrupted bootstrap of this cluster. */
function checkEmpty<Context>(
  engine: NodeEngine<Context>,
  { incarnation, clusterId, lineage, joined }: Identity,
  requestedClusterId: string,
): void {
  const advice = 'use another, empty directory, or pass the cluster that this disk belongs to';
  if (clusterId !== '' && clusterId !== requestedClusterId) {
    const text = `this disk belongs to cluster ${clusterId}, not ${requestedClusterId}; ${advice}`;
    throw new RaftError('EEXIST', text);
  }
  const interrupted =
    joined && clusterId === requestedClusterId && lineage === soleFounderLineage(incarnation);
  const unused = !joined && lineage === undefined;
  const { log, snapshot, configurations } = engine.state;
  if ((!unused && !interrupted) || log.lastId().index > 0 || snapshot !== undefined) {
    const owner = clusterId === '' ? 'a cluster without an id' : `cluster ${clusterId}`;
    throw new RaftError('EEXIST', `this disk already belongs to a group of ${owner}; ${advice}`);
  }
  if (configurations.latest().configuration.voters.size > 0) {
    const text = 'this server was started with voters (--conf)';
    throw new RaftError('EINVAL', `${text}; start it without them to bootstrap it`);
  }
}
