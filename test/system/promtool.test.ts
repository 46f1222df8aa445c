import { describe, expect } from '@jest/globals';
import { execFileSync, spawnSync } from 'node:child_process';
import { requires } from '../support/requires.ts';
import { operatorText, serverText } from '../support/sample-metrics.ts';

requires('promtool')('each alert fires only in the expected test cases', () => {
  const promtool = (...args: string[]) => execFileSync('promtool', args, { encoding: 'utf8' });
  expect(promtool('check', 'rules', 'helm/atomic-operator/alerts.yaml')).toContain('SUCCESS');
  expect(promtool('test', 'rules', 'test/fixtures/alerts.yaml')).toContain('SUCCESS');
});

describe.each([
  ['server', serverText],
  ['operator', operatorText],
])('the metrics of the %s', (_, scrape) => {
  requires('promtool')('pass promtool check metrics', async () => {
    const input = await scrape();
    // promtool skips metrics without samples. Some Node.js metrics have none in an idle process.
    const names = [...input.matchAll(/^# TYPE (\w+)/gm)].map(([, name = '']) => name);
    const empty = names.filter((name) => !input.includes(`\n${name}`));
    expect(empty.filter((name) => !name.startsWith('nodejs_'))).toEqual([]);
    expect(names).toContain('process_cpu_seconds_total');

    const { status, stderr } = spawnSync('promtool', ['check', 'metrics'], {
      input,
      encoding: 'utf8',
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  });
});
