import { connect, type AtomicClient } from '../../../client/index.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';

/** Three servers that serve the Redis protocol. */
export class RespGroup implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  /** Reads the counters over gRPC, independently of the port under test. */
  readonly counters: AtomicClient;

  constructor(electionTimeoutMs = 1_000) {
    this.cluster = new ClusterProcess({ size: 3, resp: true, electionTimeoutMs });
    this.counters = connect({ servers: this.cluster.conf, timeoutMs: 60_000 });
  }

  /** Waits until the group accepts named counters. */
  async start(): Promise<void> {
    await this.cluster.start();
    await this.counters.add('started', 1n);
  }

  async valueOf(key: string): Promise<number> {
    return Number(await this.counters.get(key));
  }

  /** Returns the leader, after transferring the leadership away from `follower` if necessary. */
  async leaderOtherThan(follower: ServerProcess): Promise<ServerProcess> {
    const { cluster } = this;
    const { peer } = cluster.server((follower.number + 1) % cluster.servers.length);
    let leader = follower;
    await cluster.until('another member leads', async () => {
      leader = await cluster.leader();
      if (leader !== follower) return true;
      const flags = ['--group=Atomic', `--conf=${cluster.conf}`, `--peer=${peer}`];
      await cluster.atomic('admin', 'transfer_leader', ...flags);
      return false;
    });
    return leader;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.counters.close();
    await this.cluster.stop();
  }
}
