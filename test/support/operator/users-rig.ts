import { pbkdf2Sync } from 'node:crypto';
import { SECRETS } from '../../../operator/resources/resource-types.ts';
import type { SecretObject } from '../../../operator/resources/secret-content.ts';
import {
  parsePasswordHash,
  parseUsersFile,
  type UsersFile,
} from '../../../common/security/users-file.ts';
import { FakeClock } from '../kubernetes/fake-clock.ts';
import { recordingLogger } from '../kubernetes/recording-logger.ts';
import { FakeKubernetes } from './fake-kubernetes.ts';
import { RunningOperator } from './running-operator.ts';

export const MEMBERS = ['c0-0', 'c0-1', 'c0-2'];
const STEPS_MAX = 600;

/** The real operator with the cluster `c0`, for tests of its users. */
export class UsersRig implements AsyncDisposable {
  readonly clock = new FakeClock();
  readonly kubernetes = new FakeKubernetes(this.clock);
  readonly logger = recordingLogger();
  readonly #verified = new Map<string, boolean>();
  #operator = this.#start();

  /** Applies a spec, and waits until the cluster is ready and UsersReady has this reason. */
  async apply(spec: object, reason = 'Applied'): Promise<void> {
    this.kubernetes.applyClusters(1, spec);
    await this.waitFor(reason);
  }

  async waitFor(reason: string): Promise<void> {
    const { kubernetes } = this;
    for (let step = 0; step < STEPS_MAX; step++) {
      await this.clock.advance(1_000);
      if (kubernetes.settled() > 0 && kubernetes.condition('UsersReady')?.reason === reason) return;
    }
    const conditions = [kubernetes.condition('Ready'), kubernetes.condition('UsersReady')];
    throw new Error(`UsersReady is not ${reason}: ${JSON.stringify(conditions)}`);
  }

  async restartOperator(): Promise<void> {
    await this.#operator.stop();
    this.#operator = this.#start();
  }

  /** Returns the users file as a member parses it. */
  file(pod = 'c0-0'): UsersFile {
    return parseUsersFile(this.kubernetes.members.usersFileOf(pod));
  }

  /** Returns the password in a user's Secret, or an empty string. */
  password(user: string): string {
    return this.kubernetes.secret(`c0-user-${user}`)?.['password'] ?? '';
  }

  /** Returns the members whose users file has a hash of the password. */
  accepting(user: string, password: string): readonly string[] {
    return MEMBERS.filter((pod) => {
      const entry = this.file(pod).users.find(({ name }) => name === user);
      return entry?.passwordHashes.some((hash) => this.#matches(password, hash));
    });
  }

  /** Keeps these pods' users files as they are now, until `staleUsersFiles` is cleared. */
  freeze(...pods: readonly string[]): void {
    const { staleUsersFiles, members } = this.kubernetes;
    for (const pod of pods) staleUsersFiles.set(pod, members.usersFileOf(pod));
  }

  /** Creates or replaces a Secret as a person would. */
  putSecret(name: string, values: Readonly<Record<string, string>>, metadata: object = {}): void {
    const entries = Object.entries(values);
    const secret: SecretObject = {
      metadata: { namespace: 'demo', name, ...metadata },
      type: 'Opaque',
      data: Object.fromEntries(
        entries.map(([key, text]) => [key, Buffer.from(text).toString('base64')]),
      ),
    };
    this.kubernetes.api.put(SECRETS, secret, 'user');
  }

  removeSecret(name: string): void {
    this.kubernetes.api.remove(SECRETS, { namespace: 'demo', name });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#operator.stop();
  }

  #matches(password: string, text: string): boolean {
    const hash = parsePasswordHash(text);
    if (hash === undefined) return false;
    const matches =
      this.#verified.get(text + password) ??
      pbkdf2Sync(password, hash.salt, hash.iterations, 32, 'sha256').equals(hash.key);
    this.#verified.set(text + password, matches);
    return matches;
  }

  #start(): RunningOperator {
    const { clock, logger, kubernetes } = this;
    const { api, members } = kubernetes;
    return new RunningOperator({ api, clock, logger, connect: members.connect }, 1);
  }
}
