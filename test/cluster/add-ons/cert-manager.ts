import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TlsParts } from '../../../common/security/tls-identity.ts';
import { tlsPartsIn, type SecretObject } from '../../../operator/resources/secret-content.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { guideBlock, runOpenSsl } from '../../languages/certificates/guide-recipes.ts';
import { certManagerControllers } from '../../languages/programs.ts';
import type { withClusterAccess } from '../support/cluster-access.ts';

const MODULE = 'github.com/cert-manager/cert-manager';
const CERTIFICATE = 'certificate/counters-members';
const LOG = '.cache/cert-manager.log';

/** Runs cert-manager's controllers as a process, with the guide's recipe in the namespace `demo`. */
export class CertManager implements AsyncDisposable {
  readonly #kubectlPath: string;
  readonly #withAccess: typeof withClusterAccess;
  readonly #resources = new AsyncDisposableStack();

  constructor(kubectlPath: string, withAccess: typeof withClusterAccess) {
    this.#kubectlPath = kubectlPath;
    this.#withAccess = withAccess;
  }

  /** Installs the CRDs and starts the controllers. Their first build takes minutes. */
  async start(): Promise<void> {
    const controllers = await certManagerControllers();
    const sources = await run('go', ['list', '-m', '-f={{.Dir}}', MODULE], {
      cwd: import.meta.dirname,
    });
    const crds = `--filename=${sources.trim()}/deploy/crds`;
    await this.#kubectl(['apply', '--server-side', crds]);
    this.#resources.defer(async () => {
      await this.#kubectl(['delete', crds]);
    });
    await this.#kubectl(['wait', '--for=condition=Established', '--timeout=120s', crds]);

    const { command, env } = this.#withAccess([controllers]);
    const log = openSync(LOG, 'w');
    const child = spawn('setpriv', ['--pdeathsig=KILL', ...command], {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
    const closed = once(child, 'close');
    this.#resources.defer(async () => {
      child.kill('SIGKILL');
      await closed;
    });
  }

  /** Creates the namespace with all objects of the recipe, and returns the first certificate. */
  async applyRecipe(): Promise<TlsParts> {
    await this.#kubectl(['create', 'namespace', 'demo']);
    await this.replaceCa();
    await this.#kubectl(['apply', '--filename=-'], guideBlock('yaml', 'kind: Issuer'));
    return this.#issuedAfter('');
  }

  /** Puts a CA with a new key into the issuer's Secret, and returns its certificate. */
  async replaceCa(): Promise<string> {
    const folder = mkdtempSync(join(tmpdir(), 'cert-manager-'));
    try {
      const { ca } = await runOpenSsl(folder, guideBlock('sh', 'openssl req'));
      const flags = [
        `--cert=${folder}/ca.crt`,
        `--key=${folder}/ca.key`,
        '--dry-run=client',
        '-o=json',
      ];
      const secret = await this.#kubectl(['create', 'secret', 'tls', 'counters-ca', ...flags]);
      await this.#kubectl(['apply', '--filename=-'], secret);
      return ca;
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }

  /** Requests a renewal with the condition that `cmctl renew` sets, and returns the new certificate. */
  async renew(): Promise<TlsParts> {
    const revision = await this.#revision();
    const value = {
      type: 'Issuing',
      status: 'True',
      reason: 'ManuallyTriggered',
      lastTransitionTime: new Date(),
    };
    const patch = JSON.stringify([{ op: 'add', path: '/status/conditions/-', value }]);
    await this.#kubectl(['patch', CERTIFICATE, '--subresource=status', '--type=json', '-p', patch]);
    return this.#issuedAfter(revision);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #issuedAfter(revision: string): Promise<TlsParts> {
    const what = `cert-manager issues a certificate (see ${LOG})`;
    await until(async () => (await this.#revision()) !== revision, what, OTHER_PROCESSES);
    const secret = await this.#kubectl(['get', 'secret', 'counters-members', '-o=json']);
    return tlsPartsIn(JSON.parse(secret) as SecretObject);
  }

  #revision(): Promise<string> {
    return this.#kubectl(['get', CERTIFICATE, '-o=jsonpath={.status.revision}']);
  }

  #kubectl(args: readonly string[], input?: string): Promise<string> {
    const { command, env } = this.#withAccess([this.#kubectlPath, '--namespace=demo', ...args]);
    const [program = '', ...rest] = command;
    return run(program, rest, { env, ...(input !== undefined && { input }) });
  }
}
