import { createHash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { run } from './command.ts';

/** The `config` section of an OCI image configuration. */
export type ImageConfig = {
  readonly Entrypoint?: readonly string[];
  readonly Cmd?: readonly string[];
  readonly Env?: readonly string[];
  readonly WorkingDir?: string;
  readonly User?: string;
};

export type Image = {
  readonly reference: string;
  readonly config: ImageConfig;
  /** The UID for each path, such as `./data`, that does not belong to root. */
  readonly owners?: Readonly<Record<string, number>>;
};

type Descriptor = { readonly digest: string; readonly size: number };

/**
 * tar flags that make the archive, and therefore its digest, depend only on the folder's contents.
 */
const REPRODUCIBLE = ['--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner'];

const OCI = 'application/vnd.oci.image';

/** Packs a folder as a single-layer OCI image archive that containerd can import. */
export async function packImage(
  folder: string,
  image: Image & { readonly archive: string },
): Promise<void> {
  const { reference, config, owners = {}, archive } = image;
  const work = mkdtempSync(`${archive}.`);
  try {
    const store = new BlobStore(work);
    const layer = await store.addLayer(folder, owners);
    const configBlob = store.addJson({
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      os: 'linux',
      config,
      rootfs: { type: 'layers', diff_ids: [layer.digest] },
      // Podman cannot build on an image whose history lists fewer layers than it has.
      history: [{ created: new Date(0).toISOString(), created_by: 'packImage' }],
    });
    const manifest = store.addJson({
      schemaVersion: 2,
      mediaType: `${OCI}.manifest.v1+json`,
      config: { mediaType: `${OCI}.config.v1+json`, ...configBlob },
      layers: [{ mediaType: `${OCI}.layer.v1.tar`, ...layer }],
    });
    writeJson(join(work, 'oci-layout'), { imageLayoutVersion: '1.0.0' });
    const annotations = {
      'io.containerd.image.name': reference,
      'org.opencontainers.image.ref.name': reference.slice(reference.lastIndexOf(':') + 1),
    };
    writeJson(join(work, 'index.json'), {
      schemaVersion: 2,
      manifests: [{ mediaType: `${OCI}.manifest.v1+json`, ...manifest, annotations }],
    });
    const parts = ['oci-layout', 'index.json', 'blobs'];
    await run('tar', ['-C', work, ...REPRODUCIBLE, '-cf', `${archive}.new`, ...parts]);
    renameSync(`${archive}.new`, archive);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** The content-addressed blobs of an OCI image layout. */
class BlobStore {
  readonly #work: string;
  readonly #blobs: string;

  constructor(work: string) {
    this.#work = work;
    this.#blobs = join(work, 'blobs', 'sha256');
    mkdirSync(this.#blobs, { recursive: true });
  }

  async addLayer(folder: string, owners: Readonly<Record<string, number>>): Promise<Descriptor> {
    const file = join(this.#work, 'layer.tar');
    const flags = ['-C', folder, ...REPRODUCIBLE];
    const exclusions = Object.keys(owners).map((path) => `--exclude=${path}`);
    await run('tar', [...flags, ...exclusions, '-cf', file, '.']);
    for (const [path, uid] of Object.entries(owners)) {
      await run('tar', [...flags, `--owner=${uid}`, '--append', '-f', file, path]);
    }
    return this.#add(file);
  }

  addJson(value: unknown): Descriptor {
    const file = join(this.#work, 'blob.json');
    writeJson(file, value);
    return this.#add(file);
  }

  #add(file: string): Descriptor {
    const digest = createHash('sha256').update(readFileSync(file)).digest('hex');
    const { size } = statSync(file);
    renameSync(file, join(this.#blobs, digest));
    return { digest: `sha256:${digest}`, size };
  }
}

function writeJson(file: string, value: unknown): void {
  writeFileSync(file, JSON.stringify(value));
}
