import { expect, it } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import process from 'node:process';

it('writes no control characters of a text to the terminal, except line feeds', () => {
  const text = JSON.stringify('a\u001b[31mb\u009bc\rd\u202ee\nf');
  const script = `
    import { processTerminal } from './operator/plugin/io/terminal.ts';
    process.stdout.isTTY = true;
    const terminal = processTerminal();
    terminal.print(${text});
    terminal.warn(${text});
    terminal.openScreen().draw(${text});`;
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    encoding: 'utf8',
  });
  const line = 'a\uFFFD[31mb\uFFFDc\uFFFDd\uFFFDe';
  expect(stderr).toContain(`${line}\nf\n`);
  expect(stdout.split(line)).toHaveLength(3);
});
