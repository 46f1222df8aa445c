// The test cluster reaches no registry. These images replace the public ones of the tutorial, with
// the same programs from conda-forge. PostgreSQL's entrypoint is our own.
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '../../../scripts/deploy/temporary-folder.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import type { Image } from '../../../scripts/local-kubernetes/image.ts';
import { copyBusybox, pack } from '../../../scripts/local-kubernetes/images.ts';
import { installPostgres } from '../../support/processes/postgres.ts';
import { loadIntoNodes } from './dockerfile-image.ts';

const POSTGRES_ENTRYPOINT = `
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb --pwfile=/tmp/password
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
exec postgres -h '*'`;

export async function loadStoreImages(): Promise<void> {
  const weed = (await run('sh', ['-c', 'command -v weed'])).trim();
  const seaweed = { Env: [`PATH=${dirname(weed)}`], WorkingDir: '/data' };
  // This program needs the dynamic loader, which ldd lists only for programs with libraries.
  const files = [weed, ...(await librariesOf(['/bin/sh']))];
  await load({ reference: 'docker.io/chrislusf/seaweedfs:4.18', config: seaweed }, files);

  const bin = await installPostgres();
  const programs = ['postgres', 'initdb', 'pg_isready'].map((name) => join(bin, name));
  const data = ['share', 'lib/plpgsql.so', 'lib/dict_snowball.so'].map((path) =>
    join(bin, '..', path),
  );
  const config = { Env: [`PATH=${bin}`], Entrypoint: ['/bin/sh', '-ec', POSTGRES_ENTRYPOINT] };
  const paths = [...programs, ...(await librariesOf(programs)), ...data];
  await load({ reference: 'docker.io/library/postgres:17-bookworm', config }, paths);
}

async function librariesOf(programs: readonly string[]): Promise<string[]> {
  return (await run('ldd', programs)).match(/\/\S+(?= \()/g) ?? [];
}

/** The files keep their paths, which conda has written into the programs. */
async function load(image: Image, paths: readonly string[]): Promise<void> {
  const fill = async (root: string): Promise<void> => {
    for (const path of new Set(paths)) {
      mkdirSync(join(root, dirname(path)), { recursive: true });
      await run('cp', ['--recursive', '--dereference', path, join(root, path)]);
    }
    await copyBusybox(root);
    symlinkSync('busybox', join(root, 'bin/sh'));
    for (const name of ['etc', 'tmp']) mkdirSync(join(root, name), { recursive: true });
    chmodSync(join(root, 'tmp'), 0o1777);
    writeFileSync(join(root, 'etc/passwd'), 'postgres:x:999:999::/:\nseaweed:x:1000:1000::/:\n');
  };
  using folder = temporaryFolder();
  const archive = join(folder.path, 'image.tar');
  await pack(image, fill, archive);
  await loadIntoNodes(archive);
}
