import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { RawClient } from './raw-client.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';

const EXAMPLE = 'examples/envoy-redis/envoy.yaml';

export type EnvoyOptions = {
  readonly port: number;
  /** The ports of 127.0.0.1 that stand for the Services limits-a and limits-b. */
  readonly backendPorts: readonly [number, number];
  readonly password: string;
  /** The CAs of both backends. Without it, Envoy uses plaintext. */
  readonly caFile?: string;
  /** Text to remove from the example. */
  readonly without?: string;
};

/** A real Envoy with the configuration in examples/envoy-redis, on other addresses. */
export class EnvoyProxy implements AsyncDisposable {
  readonly #port: number;
  readonly #child: ChildProcess;
  #log = '';

  private constructor(options: EnvoyOptions) {
    this.#port = options.port;
    const flags = ['--concurrency', '2', '--disable-hot-restart', '--log-level', 'error'];
    this.#child = spawn('envoy', ['--config-yaml', configurationOf(options), ...flags], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, LIMITER_PASSWORD: options.password },
    });
    this.#child.stderr?.on('data', (chunk: Buffer) => (this.#log += chunk.toString()));
  }

  /** @throws Error with Envoy's log if it exits instead of listening. */
  static async start(options: EnvoyOptions): Promise<EnvoyProxy> {
    const envoy = new EnvoyProxy(options);
    const responds = (): Promise<boolean> => {
      if (envoy.#child.exitCode !== null) throw new Error(`Envoy exited: ${envoy.#log}`);
      return envoy.#responds();
    };
    await until(responds, 'Envoy responds', OTHER_PROCESSES);
    return envoy;
  }

  connect(): Promise<RawClient> {
    return RawClient.connect(this.#port);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }

  async #responds(): Promise<boolean> {
    try {
      using client = await this.connect();
      return (await client.call('PING')) === '+PONG\r\n';
    } catch {
      return false;
    }
  }
}

function configurationOf({ port, backendPorts: [a, b], caFile, without }: EnvoyOptions): string {
  const edits = new Map([
    ['127.0.0.1, port_value: 6379', `127.0.0.1, port_value: ${port}`],
    ['LIMITS_A_IP, port_value: 6379', `127.0.0.1, port_value: ${a}`],
    ['LIMITS_B_IP, port_value: 6379', `127.0.0.1, port_value: ${b}`],
  ]);
  if (without !== undefined) edits.set(without, '');
  let text = readFileSync(EXAMPLE, 'utf8');
  for (const [old, replacement] of edits) {
    if (!text.includes(old)) throw new Error(`${EXAMPLE} lacks "${old}"; update the test`);
    text = text.replace(old, replacement);
  }
  if (caFile !== undefined) return text.replace('/config/ca.crt', caFile);
  return text.replace(/transport_socket:[^]*(?=load_assignment:)/, '');
}
