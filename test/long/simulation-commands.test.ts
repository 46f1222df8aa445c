import { expect, it } from '@jest/globals';
import { codeBlock, shell } from '../support/documents/readme-commands.ts';

it.each(codeBlock('npm run simulate').trimEnd().split('\n'))('%s', async (command) => {
  const output = await shell(command.replace('1..25', '1..2 --json').replace('npm', 'npm -s'));
  expect(JSON.parse(output)).toMatchObject({ counted: 2, violations: [] });
});
