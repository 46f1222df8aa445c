import { join } from 'node:path';
import { connect } from 'node:tls';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { issuedByOperator } from '../network/issued-certificate.ts';
import { leasePort } from '../network/port-lease.ts';
import { ClusterProcess, type ServerProcess } from '../processes/cluster-process.ts';
import { TcpProxy } from '../network/tcp-proxy.ts';
import { writeUsersFile } from '../processes/users.ts';
import { RawClient } from './raw-client.ts';

export type Credentials = { readonly name: string; readonly password: string };

/** Three servers with TLS and one user, behind a TCP proxy that stands for their Kubernetes Service. */
export class ServiceGroup implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  readonly servicePort = leasePort();
  /** The member to which the Service sends new connections. */
  endpoint = 0;
  /** The certificate of its CA, once it has started. */
  ca = '';
  readonly #name: string;
  readonly #user: Credentials;
  #service: TcpProxy | undefined;

  constructor(name: string, user: Credentials) {
    this.#name = name;
    this.#user = user;
    this.cluster = new ClusterProcess({
      size: 3,
      resp: true,
      flagsOf: () => [
        `--tls_path=${this.#file('tls')}`,
        `--tls_peer_names=*.${name}-peer.demo.svc`,
        `--users_file=${this.#file('users.json')}`,
      ],
    });
  }

  get service(): TcpProxy {
    if (this.#service === undefined) throw new Error('the group has not been started');
    return this.#service;
  }

  /** The Redis port of the endpoint. */
  get memberPort(): number {
    return this.cluster.server(this.endpoint).respPort;
  }

  /** Waits until the group accepts the user's writes. */
  async start(): Promise<void> {
    const parts = await issuedByOperator(this.#name);
    writeTlsFolder(this.#file('tls'), parts);
    this.ca = parts.ca;
    await writeUsersFile(this.#file('users.json'), [this.#user]);
    await this.cluster.start();
    this.#service = await TcpProxy.listen(this.servicePort, () => this.memberPort);
    await this.cluster.until('the group accepts writes', async () =>
      (await this.#call('INCR', 'started')).startsWith(':'),
    );
  }

  /** Sends new connections to a member other than `server`. */
  avoid(server: ServerProcess): void {
    this.endpoint = (server.number + 1) % this.cluster.servers.length;
  }

  /** Reads a counter at the endpoint, without any proxy. Returns undefined if it does not exist. */
  async valueOf(key: string): Promise<number | undefined> {
    const reply = await this.#call('GET', key);
    if (!reply.startsWith('$')) throw new Error(`GET ${key} failed: ${reply}`);
    return reply === '$-1\r\n' ? undefined : Number(reply.split('\r\n')[1]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#service?.close();
    await this.cluster.stop();
  }

  async #call(...request: readonly string[]): Promise<string> {
    using client = new RawClient(
      connect(this.memberPort, '127.0.0.1', { ca: this.ca, servername: this.#name }),
    );
    await client.call('AUTH', this.#user.name, this.#user.password);
    return await client.call(...request);
  }

  #file(name: string): string {
    return join(this.cluster.folder, name);
  }
}
