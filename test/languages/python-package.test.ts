// The static checks and the own tests of client/python.
import { describe, expect } from '@jest/globals';
import { resolve } from 'node:path';
import { packageVersion } from '../../common/process/version.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { requires } from '../support/requires.ts';
import { outputOf, pythonClientInterpreter, pythonTools } from './programs.ts';

const FOLDER = 'client/python';
const it = requires('python3');

async function python(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const caches = {
    PYTHONDONTWRITEBYTECODE: '1',
    RUFF_NO_CACHE: 'true',
    MYPY_CACHE_DIR: resolve('.cache/languages/mypy'),
  };
  return outputOf([await pythonTools(), ...args], FOLDER, { ...caches, ...env });
}

describe('the Python package', () => {
  it("passes ruff's lint and format checks", async () => {
    await python(['-m', 'ruff', 'check']);
    await python(['-m', 'ruff', 'format', '--check']);
  });

  it('passes the strict type check', async () => {
    await python(['-m', 'mypy', '--strict']);
  });

  it('has the code that the protocol file generates', async () => {
    await python(['generate.py', '--check']);
  });

  it('passes its tests', async () => {
    const group = new ClusterProcess({ size: 1 });
    try {
      await group.start();
      const env = { PYTHONPATH: 'src', ATOMIC_URL: `atomicraft://${group.conf}` };
      const output = await python(['-m', 'unittest', 'discover', '-s', 'tests'], env);
      expect(output).toMatch(/^Ran [1-9]\d* tests .*\n\nOK$/m);
    } finally {
      await group.stop();
    }
  });

  it("installs from its release archive, with the project's version and its types", async () => {
    const code = `from importlib import metadata, resources
print(metadata.version("atomicraft"), (resources.files("atomicraft") / "py.typed").is_file())`;
    const output = await outputOf([await pythonClientInterpreter(), '-c', code], '.');
    expect(output).toBe(`${packageVersion()} True\n`);
  });
});
