import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CONTROL_PLANE_IP, nodeAddresses, type NodeAddress } from '../environment/addresses.ts';
import { run } from '../environment/command.ts';
import { inNamespace } from '../environment/network.ts';

const NODES_MAX = 9;
const CHAINS = ['INPUT', 'OUTPUT', 'FORWARD'];
/** The rules of a partition, so that they can be told from kube-proxy's. */
const MARK = ['-m', 'comment', '--comment', 'partition'];

/** Lets nothing pass between some nodes, with all pods on them, and the rest: control plane and `rest`. */
export class Partition implements AsyncDisposable {
  readonly #names: readonly string[];
  readonly #rest: readonly string[];
  #isOn = false;

  constructor(names: readonly string[], rest: readonly string[]) {
    this.#names = names;
    this.#rest = rest;
  }

  async begin(): Promise<void> {
    this.#isOn = true;
    await this.#forEachRule((chain, match) => ['-I', chain, '1', ...match]);
  }

  async end(): Promise<void> {
    if (!this.#isOn) return;
    this.#isOn = false;
    await this.#forEachRule((chain, match) => ['-D', chain, ...match]);
  }

  /** A test that fails leaves the network as it found it. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }

  async #forEachRule(
    rule: (chain: string, match: readonly string[]) => readonly string[],
  ): Promise<void> {
    const far = this.#rest.map(addressOf).flatMap(({ ip, podRange }) => [ip, podRange]);
    const rules = [CONTROL_PLANE_IP, ...far]
      .flatMap((address) => [
        ['-s', address],
        ['-d', address],
      ])
      .flatMap((end) => CHAINS.map((chain) => rule(chain, [...end, ...MARK, '-j', 'DROP'])));
    for (const name of this.#names) {
      for (const one of rules) await runOnNode(name, ['iptables', '-w', ...one]);
    }
  }
}

/** Runs a program as a machine beside the pods of a node would. */
async function runOnNode(name: string, command: readonly string[]): Promise<string> {
  const [program = '', ...args] = inNamespace(addressOf(name).namespace, command);
  return (await run(program, args)).trim();
}

/** As runOnNode, on a machine that needs no name server for some hosts: it has a list of its own. */
export async function runWithHosts(
  name: string,
  hosts: ReadonlyMap<string, string>,
  command: readonly string[],
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'hosts-'));
  const file = join(folder, 'hosts');
  writeFileSync(file, [...hosts].map(([host, ip]) => `${ip} ${host}\n`).join(''));
  try {
    const script = `mount --bind ${file} /etc/hosts && exec "$0" "$@"`;
    return await runOnNode(name, ['unshare', '--mount', 'sh', '-c', script, ...command]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function addressOf(name: string): NodeAddress {
  const address = nodeAddresses(NODES_MAX).find((one) => one.name === name);
  if (address === undefined) throw new Error(`${name} is no node of the test bed`);
  return address;
}
