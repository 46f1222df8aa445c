import { resolve } from 'node:path';
import { run } from './command.ts';

const INSTALLER = resolve(import.meta.dirname, '../install-packages.sh');

/** The Debian packages that the test cluster needs, as `PACKAGE[=PROGRAM]`. */
const PACKAGES = [
  'containerd',
  'runc',
  'containernetworking-plugins=/usr/lib/cni/bridge',
  'iptables',
  'iproute2=ip',
  'busybox-static=/bin/busybox',
  'curl',
  'procps=sysctl',
  'util-linux=nsenter',
];

/**
 * Checks that this machine can run the test cluster, and installs missing Debian packages.
 *
 * @throws Error that says what is missing and how to get it.
 */
export async function prepareMachine(): Promise<void> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) {
    throw new Error(
      'cannot start the test cluster: it needs Linux and root; ' +
        'run it with sudo, or set KUBECONFIG to use an existing cluster',
    );
  }
  await run(INSTALLER, PACKAGES);
}
