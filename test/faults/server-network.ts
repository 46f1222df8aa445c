import { mkdir } from 'node:fs/promises';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { inNamespace } from '../../scripts/local-kubernetes/network.ts';
import type { Hosts } from '../support/processes/cluster-process.ts';

/** A network endpoint: a server number, or the clients. */
export type Endpoint = number | 'clients';

/** A rule for the packets from one endpoint to another. */
export type Disturbance = {
  readonly from: Endpoint;
  readonly to: Endpoint;
  /** Drop silently, respond with a TCP reset, or drop with probability `loss`. */
  readonly effect: 'drop' | 'reset' | { readonly loss: number };
};

const SUBNET = '10.77.0';
const CLIENTS_ADDRESS = `${SUBNET}.254`;
const NAMESPACES = '/run/netns';
const BRIDGE = 'bridge0';

/**
 * A network namespace for each server, connected by a bridge that the clients also use. Create it
 * only inside private namespaces, whose removal cleans it up.
 */
export class ServerNetwork implements Hosts {
  readonly #disturbances = new Set<Disturbance>();
  /** The latest rule update of each server, used to serialize updates. */
  readonly #changes: Promise<unknown>[];

  private constructor(servers: number) {
    this.#changes = Array.from({ length: servers }, () => Promise.resolve());
  }

  static async create(servers: number): Promise<ServerNetwork> {
    await mkdir(NAMESPACES, { recursive: true });
    await run('mount', ['-t', 'tmpfs', 'none', NAMESPACES]);
    await ip('link', 'set', 'lo', 'up');
    await ip('link', 'add', BRIDGE, 'type', 'bridge');
    await ip('addr', 'add', `${CLIENTS_ADDRESS}/24`, 'dev', BRIDGE);
    await ip('link', 'set', BRIDGE, 'up');
    const network = new ServerNetwork(servers);
    for (let number = 0; number < servers; number++) await network.#connect(number);
    return network;
  }

  addressOf(number: number): string {
    return `${SUBNET}.${String(number + 1)}`;
  }

  commandOn(number: number, command: readonly string[]): readonly string[] {
    return inNamespace(namespaceOf(number), command);
  }

  /** Applies the rules. Resolves with a function that removes them. */
  async disturb(disturbances: readonly Disturbance[]): Promise<() => Promise<void>> {
    for (const one of disturbances) this.#disturbances.add(one);
    await this.#update(disturbances);
    return async () => {
      for (const one of disturbances) this.#disturbances.delete(one);
      await this.#update(disturbances);
    };
  }

  /**
   * Limits a server's outgoing bandwidth in kbit/s. Resolves with a function that removes the
   * limit.
   */
  async slowDown(number: number, kilobits: number): Promise<() => Promise<void>> {
    const shape = ['rate', `${String(kilobits)}kbit`, 'burst', '16kb', 'latency', '200ms'];
    await this.#runAt(number, ['tc', 'qdisc', 'replace', 'dev', 'eth0', 'root', 'tbf', ...shape]);
    return () => this.#runAt(number, ['tc', 'qdisc', 'del', 'dev', 'eth0', 'root']);
  }

  async #connect(number: number): Promise<void> {
    const [namespace, port] = [namespaceOf(number), `to-${String(number)}`];
    await ip('netns', 'add', namespace);
    await ip('link', 'add', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    await ip('link', 'set', port, 'master', BRIDGE, 'up');
    await this.#runAt(number, ['ip', 'link', 'set', 'lo', 'up']);
    const address = `${this.addressOf(number)}/24`;
    await this.#runAt(number, ['ip', 'addr', 'add', address, 'dev', 'eth0']);
    await this.#runAt(number, ['ip', 'link', 'set', 'eth0', 'up']);
  }

  async #update(changed: readonly Disturbance[]): Promise<void> {
    await Promise.all([...new Set(changed.map(enforcerOf))].map((number) => this.#enforce(number)));
  }

  /** Queues an update that replaces a server's iptables rules with those active when it runs. */
  #enforce(number: number): Promise<unknown> {
    const change = async (): Promise<void> => {
      const rules = [...this.#disturbances].filter((one) => enforcerOf(one) === number);
      const table = [
        '*filter',
        ':INPUT ACCEPT',
        ':OUTPUT ACCEPT',
        ...rules.map((rule) => this.#ruleOf(rule)),
      ];
      await this.#runAt(number, ['iptables-restore', '-w'], `${table.join('\n')}\nCOMMIT\n`);
    };
    const done = (this.#changes[number] ?? Promise.resolve()).then(change);
    this.#changes[number] = done;
    return done;
  }

  #ruleOf({ from, to, effect }: Disturbance): string {
    const match =
      to === 'clients'
        ? `-A OUTPUT -d ${CLIENTS_ADDRESS}`
        : `-A INPUT -s ${from === 'clients' ? CLIENTS_ADDRESS : this.addressOf(from)}`;
    if (effect === 'drop') return `${match} -j DROP`;
    if (effect === 'reset') return `${match} -p tcp -j REJECT --reject-with tcp-reset`;
    const chance = effect.loss.toFixed(4);
    return `${match} -m statistic --mode random --probability ${chance} -j DROP`;
  }

  async #runAt(number: number, command: readonly string[], input?: string): Promise<void> {
    const [program = '', ...args] = this.commandOn(number, command);
    await run(program, args, input === undefined ? {} : { input });
  }
}

/** Returns the server that holds the rule: the receiver, or the sender for packets to clients. */
function enforcerOf({ from, to }: Disturbance): number {
  if (to !== 'clients') return to;
  if (from !== 'clients') return from;
  throw new Error('cannot apply a network rule from clients to clients');
}

function namespaceOf(number: number): string {
  return `server-${String(number)}`;
}

function ip(...args: readonly string[]): Promise<string> {
  return run('ip', args);
}
