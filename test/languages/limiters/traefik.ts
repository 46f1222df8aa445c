// Traefik with its RateLimit middleware. Its rules are static, so each rule of the tests has a route.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import type { Command } from '../programs.ts';

const FOLDER = resolve('.cache/languages/traefik');
const KEY_HEADER = 'X-Key';

export const TRAEFIK_WINDOWS = [1, 2, 4];
const RATES = [
  { limit: 50, seconds: 86_400 },
  ...TRAEFIK_WINDOWS.map((seconds) => ({ limit: 5, seconds })),
];
type Rate = (typeof RATES)[number];

/**
 * No token may return within a window, although Traefik lets a request wait 500 ms for one, and counts
 * the time between reordered requests twice.
 */
const WINDOWS_PER_TOKEN = 4;

export function traefikCommand(redisPort: number, port: number): Promise<Command> {
  const file = join(FOLDER, `${port}.yaml`);
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(file, JSON.stringify(configuration(redisPort)));
  return Promise.resolve([
    'traefik',
    '--global.checkNewVersion=false',
    `--entryPoints.web.address=127.0.0.1:${port}`,
    '--ping.manualRouting=true',
    `--providers.file.filename=${file}`,
    '--providers.file.watch=false',
  ]);
}

/** Traefik listens before it has loaded its routes, so this retries after a 404. */
export async function askTraefik(
  url: string,
  rule: Rate & { readonly key: string },
): Promise<Response> {
  let response = Response.error();
  await until(
    async () => {
      await response.arrayBuffer();
      response = await fetch(`${url}/${nameOf(rule)}`, { headers: { [KEY_HEADER]: rule.key } });
      return response.status !== 404;
    },
    `Traefik has the route ${nameOf(rule)}`,
    OTHER_PROCESSES,
  );
  return response;
}

function configuration(redisPort: number): object {
  const routers: Record<string, object> = {};
  const middlewares: Record<string, object> = {};
  for (const rate of RATES) {
    const name = nameOf(rate);
    routers[name] = { rule: `Path("/${name}")`, middlewares: [name], service: 'ping@internal' };
    middlewares[name] = {
      rateLimit: {
        average: 1,
        period: `${rate.seconds * WINDOWS_PER_TOKEN}s`,
        burst: rate.limit,
        sourceCriterion: { requestHeaderName: KEY_HEADER },
        redis: { endpoints: [`127.0.0.1:${redisPort}`] },
      },
    };
  }
  return { http: { routers, middlewares } };
}

function nameOf({ limit, seconds }: Rate): string {
  return `${limit}-in-${seconds}`;
}
