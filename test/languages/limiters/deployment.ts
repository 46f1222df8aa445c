import { expect } from '@jest/globals';
import { DEADLINE_PASSED } from '../../../common/counters/failure.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import type { ServerProcess } from '../../support/processes/cluster-process.ts';
import type { Command } from '../programs.ts';
import type { RespGroup } from '../redis/group.ts';
import { WebServer } from './web-server.ts';

const CALLERS = 16;

export type Program = {
  /** Installs the application and returns the command that serves HTTP on `port`. */
  readonly command: (redisPort: number, port: number) => Promise<Command>;
};

/** The requests of a limiter, for rules of the type `Rule`. */
type Limiter<Rule> = Program & {
  readonly request: (url: string, rule: Rule) => Promise<Response>;
  readonly callers?: number;
};

/** The number of responses with each HTTP status. */
export type Statuses = Record<number, number>;

/** Two instances of an application: one connected to the leader, and one to a follower. */
export class Deployment<Application extends Program> implements AsyncDisposable {
  readonly application: Application;
  /** The member of the first instance. */
  readonly leader: ServerProcess;
  readonly #instances: readonly [WebServer, WebServer];

  private constructor(
    application: Application,
    leader: ServerProcess,
    instances: readonly [WebServer, WebServer],
  ) {
    this.application = application;
    this.leader = leader;
    this.#instances = instances;
  }

  static async start<Application extends Program>(
    application: Application,
    group: RespGroup,
  ): Promise<Deployment<Application>> {
    const leader = await group.cluster.leader();
    const follower = group.cluster.server((leader.number + 1) % group.cluster.servers.length);
    const instanceAt = async (member: typeof leader): Promise<WebServer> => {
      const port = leasePort();
      return new WebServer(await application.command(member.respPort, port), port);
    };
    const instances = [await instanceAt(leader), await instanceAt(follower)] as const;
    const deployment = new Deployment(application, leader, instances);
    try {
      await Promise.all(instances.map((instance) => instance.listening()));
    } catch (error) {
      await deployment[Symbol.asyncDispose]();
      throw error;
    }
    return deployment;
  }

  get urls(): readonly [string, string] {
    return [this.#instances[0].url, this.#instances[1].url];
  }

  /** The number of commands that an instance has logged because the group had no result in time. */
  get timeouts(): number {
    const log = this.#instances.map((instance) => instance.log).join('\n');
    return log.split(DEADLINE_PASSED.message).length - 1;
  }

  /** Sends `count` requests from concurrent callers, half of them to each instance. */
  async send(
    count: number,
    request: (url: string) => Promise<Response>,
    callers = CALLERS,
  ): Promise<Statuses> {
    const statuses: Statuses = {};
    let sent = 0;
    const call = async (): Promise<void> => {
      while (sent < count) {
        const response = await request(this.#instances[sent++ % 2 === 0 ? 0 : 1].url);
        await response.arrayBuffer();
        statuses[response.status] = (statuses[response.status] ?? 0) + 1;
      }
    };
    await Promise.all(Array.from({ length: callers }, call));
    return statuses;
  }

  /** Sends `count` requests that `rule` limits. */
  hit<Rule>(this: Deployment<Limiter<Rule>>, count: number, rule: Rule): Promise<Statuses> {
    const { request, callers } = this.application;
    return this.send(count, (url) => request(url, rule), callers);
  }

  /** Compares the statuses, and shows the instances' logs if they differ. */
  expectStatuses(actual: Statuses, expected: Statuses): void {
    const log = this.#instances.map((instance) => instance.log.slice(-2_000)).join('\n');
    try {
      expect(actual).toEqual(expected);
    } catch (error) {
      throw new Error(`${String(error)}\nThe instances logged:\n${log}`, { cause: error });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#instances.map((instance) => instance[Symbol.asyncDispose]()));
  }
}
