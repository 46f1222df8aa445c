import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Creates a folder that is deleted on disposal. */
export function temporaryFolder(): Disposable & { readonly path: string } {
  return mkdtempDisposableSync(join(tmpdir(), 'atomicraft-deploy-'));
}
