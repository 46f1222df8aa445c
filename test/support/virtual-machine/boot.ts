// Boots Debian's kernel in QEMU, for tests that need another kernel setup than this machine's.
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { run } from '../../../scripts/local-kubernetes/command.ts';

const CACHE = resolve('.cache/debian-kernel');
const KERNEL = join(CACHE, 'vmlinuz');
/** This flavour has ext4 and NVMe built in, so it boots without modules. */
const UNPACK_KERNEL = `
  apt-get download "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ { print $2; exit }')"
  dpkg-deb --fsys-tarfile ./*.deb | tar -x ./boot && mv boot/vmlinuz-* vmlinuz && rm -r ./*.deb boot`;
const PROGRAMS = ['sh', 'mount', 'umount', 'unshare', 'ip'];
const INIT = `#!/usr/bin/sh -e
export PATH=/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
ip link set lo up
`;

/**
 * Runs a shell command as the only process of a machine with cgroup v2, 2 GiB of memory, Node and no
 * network. Resolves with the console's output once the command has ended.
 *
 * @param folder - its subfolder `root` is the content of the machine's disk.
 */
export async function runInVirtualMachine(folder: string, command: string): Promise<string> {
  if (!existsSync(KERNEL)) {
    mkdirSync(CACHE, { recursive: true });
    await run('sh', ['-ec', UNPACK_KERNEL], { cwd: CACHE });
  }
  const [root, disk] = [join(folder, 'root'), join(folder, 'disk')];
  for (const name of ['proc', 'sys', 'dev', 'tmp'])
    mkdirSync(join(root, name), { recursive: true });
  await copyProgram(process.execPath, 'node', root);
  for (const name of PROGRAMS) {
    await copyProgram((await run('which', [name])).trim(), name, root);
  }
  cpSync(join(root, 'usr/bin/sh'), join(root, 'bin/sh'));
  writeFileSync(join(root, 'init'), `${INIT}${command}\n`, { mode: 0o755 });
  await run('mkfs.ext4', ['-q', '-d', root, disk, '4G']);
  // The kernel panics when its first process ends, and QEMU then exits.
  const kernelFlags = 'root=/dev/nvme0n1 rootwait rw init=/init console=ttyS0 quiet panic=-1';
  return run('qemu-system-x86_64', [
    ...'-accel tcg -cpu max -smp 2 -m 2G -nic none -display none -serial stdio -no-reboot'.split(
      ' ',
    ),
    ...['-drive', `file=${disk},format=raw,if=none,id=disk`, '-device', 'nvme,drive=disk,serial=1'],
    ...['-kernel', KERNEL, '-append', kernelFlags],
  ]);
}

async function copyProgram(path: string, name: string, root: string): Promise<void> {
  cpSync(path, join(root, 'usr/bin', name), { dereference: true });
  for (const library of (await run('ldd', [path])).match(/\/\S+/g) ?? []) {
    // The guest has no ld.so.conf, so it searches only the standard folders.
    const target = library.includes('/ld-') ? library : join('usr/lib', basename(library));
    cpSync(library, join(root, target), { dereference: true });
  }
}
