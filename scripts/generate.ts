// Generates proto/gen from the .proto files; the CRDs, admission policies and API reference from
// operator/api; the references of metrics, commands and gRPC; the table of memory limits; and Lua's
// WebAssembly module.
// With --check, only reports the files that are stale.
import { regenerate, staleFiles } from './generated-code.ts';
import { staleLuaModule, writeLuaModule } from './generated-lua.ts';
import { staleManifests, writeManifests } from './generated-manifests.ts';

if (process.argv.includes('--check')) {
  const code = (await staleFiles()).map((file) => `proto/gen/${file}`);
  const stale = [...code, ...(await staleManifests()), ...(await staleLuaModule())];
  if (stale.length > 0) {
    console.error(`Out of date: ${stale.join(', ')}. Run: npm run generate`);
    process.exitCode = 1;
  }
} else {
  await regenerate();
  await writeManifests();
  await writeLuaModule();
}
