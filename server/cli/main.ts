#!/usr/bin/env node
// The `atomic` program: the client's commands, with the server code that inspection and backups need.
import { argv, exit, stderr, versions } from 'node:process';

const [major = 0, minor = 0] = versions.node.split('.').map(Number);
if (major < 22 || (major === 22 && minor < 19)) {
  stderr.write(`atomic needs Node 22.19 or newer; this is Node ${versions.node}\n`);
  exit(2);
}
// Imported after the version check, because older versions of Node cannot load these modules.
const { runCommandLine } = await import('./command-line.ts');
const { flushAndExit } = await import('../process-output.ts');
const { packageVersion } = await import('../version.ts');
await runCommandLine(argv.slice(2), packageVersion(), {
  inspect: async (dataPath) =>
    (await import('../data-dir/inspect-disk.ts')).inspectDataPath(dataPath),
  replayDataPath: async (dataPath, options) =>
    (await import('../data-dir/offline-backup.ts')).replayDataPath(dataPath, options),
  lockDirectory: async (directory) =>
    (await import('../raft/storage/fs/directory-lock.ts')).lockDirectory(directory),
  moveAside: async (dataPath, to) =>
    (await import('../data-dir/move-aside.ts')).moveAside(dataPath, to),
  validateContent: async (names, read) =>
    (await import('../atomic/snapshot/files.ts')).validateSnapshotStreams(names, read),
});

// Flush and exit explicitly: a pending connection attempt could keep the process alive for minutes.
await flushAndExit();
