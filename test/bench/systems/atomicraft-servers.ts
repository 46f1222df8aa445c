import { ALLOCATOR_SETTINGS } from '../../../common/process/launch.ts';
import { bundleProgram } from '../../../scripts/bundle-programs.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { metricOf } from './metric.ts';
import { SERVERS, type ServerPids, type Servers } from './target.ts';

export type AtomicraftOptions = {
  /** Also opens the Redis port. */
  readonly resp?: boolean;
  readonly flags?: readonly string[];
  /** Flags for the Node runtime. */
  readonly nodeFlags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The server bundle of another commit. */
  readonly program?: string;
};

/** A group of Atomicraft servers, run from the release bundle. */
export class AtomicraftServers implements Servers, AsyncDisposable {
  readonly cluster: ClusterProcess;

  private constructor(options: AtomicraftOptions, program: string) {
    this.cluster = new ClusterProcess({
      ...options,
      // Release 0.8.0 gets these from its image, and does not set them itself.
      env: { ...ALLOCATOR_SETTINGS, ...options.env },
      size: SERVERS,
      program,
      ownProcessGroup: true,
    });
  }

  /** Starts a new group and resolves when it is available. */
  static async start(options: AtomicraftOptions): Promise<AtomicraftServers> {
    const program = options.program ?? (await bundleProgram('atomic-server'));
    const servers = new AtomicraftServers(options, program);
    try {
      await servers.cluster.start();
      return servers;
    } catch (error) {
      await servers[Symbol.asyncDispose]();
      throw error;
    }
  }

  async pids(): Promise<ServerPids> {
    const leader = await this.cluster.leader();
    const followers = this.cluster.servers.filter((one) => one !== leader);
    return { leader: pidOf(leader), followers: followers.map(pidOf) };
  }

  /** Returns the value of a metric on each server. */
  metric(name: string): Promise<readonly number[]> {
    const { servers } = this.cluster;
    return Promise.all(
      servers.map(({ httpPort }) => metricOf(`127.0.0.1:${String(httpPort)}`, name)),
    );
  }

  /** Stops the leader. Resolves with a function that restarts it and waits until all are healthy. */
  async stopLeader(signal: 'SIGKILL' | 'SIGTERM'): Promise<() => Promise<void>> {
    const leader = await this.cluster.leader();
    await this.cluster.kill(leader, signal);
    return async () => {
      this.cluster.restart(leader);
      await this.healthy();
    };
  }

  /** Freezes the leader. Resolves with a function that resumes it and waits until all are healthy. */
  async freezeLeader(): Promise<() => Promise<void>> {
    const { child } = await this.cluster.leader();
    child.kill('SIGSTOP');
    return async () => {
      child.kill('SIGCONT');
      await this.healthy();
    };
  }

  async healthy(): Promise<void> {
    await Promise.all(this.cluster.servers.map((server) => this.cluster.serving(server)));
    await this.cluster.until('all servers have the same applied index', async () => {
      return new Set(await this.metric('raft_applied_index')).size === 1;
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.stop();
  }
}

const pidOf = ({ child }: ServerProcess): number => child.pid ?? 0;
