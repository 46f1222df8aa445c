import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { run, succeeds } from './command.ts';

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

/** @throws Error unless this process may create network namespaces and cgroups. */
export function requireRootOnLinux(): void {
  if (process.platform !== 'linux') {
    throw new Error('the local Kubernetes cluster needs Linux; use kind or another cluster');
  }
  if (process.getuid?.() !== 0) {
    throw new Error(
      'the local Kubernetes cluster needs root; run the command as root, or use kind or another cluster',
    );
  }
}

/**
 * Checks that this machine can run the cluster, and installs missing Debian packages.
 *
 * @throws Error that says what is missing and how to get it.
 */
export async function prepareMachine(): Promise<void> {
  requireRootOnLinux();
  await run(INSTALLER, PACKAGES);
  if (!(await succeeds('unshare', ['--net', '--mount', 'true']))) {
    throw new Error('cannot create namespaces; if this is a container, run it with --privileged');
  }
  await loadBridgeFilter('/proc/sys/net/bridge');
}

/**
 * Loads br_netfilter unless the folder of its `settings` exists. Without it, a Service's replies between
 * the pods of one node bypass iptables.
 *
 * @throws Error if it cannot be loaded.
 */
export async function loadBridgeFilter(settings: string): Promise<void> {
  if (!existsSync(settings) && !(await succeeds('modprobe', ['br_netfilter']))) {
    throw new Error('cannot load the module br_netfilter; run modprobe br_netfilter on the host');
  }
}
