#!/bin/sh
# Traefik 3.7.1 lets a rate limit's key in Redis expire after the time of one token plus a second, whatever
# the burst is. A caller that pauses for that long gets the whole burst again. A sustained rate can
# therefore be many times the configured one.
# Expected: with one token in 4 s and a burst of 20, a pause of 6 s allows 1 or 2 further requests.
# Output seen: allowed 20, then 20
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/env" --override-channels --channel=conda-forge traefik=3.7.1 valkey-server=9.1.0 >/dev/null
cat >probe.mjs <<'JS'
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

const listeners = [createServer().listen(0), createServer().listen(0)];
const [redisPort, webPort] = listeners.map((listener) => listener.address().port);
await Promise.all(listeners.map((listener) => once(listener.close(), 'close')));
writeFileSync('routes.yaml', `
http:
  routers:
    web: { rule: 'Path("/")', middlewares: [limit], service: ping@internal }
  middlewares:
    limit:
      rateLimit:
        average: 1
        period: 4s
        burst: 20
        sourceCriterion: { requestHeaderName: Caller }
        redis: { endpoints: ['127.0.0.1:${redisPort}'] }
`);
const servers = [
  spawn('env/bin/valkey-server', ['--bind', '127.0.0.1', '--port', redisPort, '--save', '']),
  spawn('env/bin/traefik', [
    '--global.checkNewVersion=false',
    `--entryPoints.web.address=127.0.0.1:${webPort}`,
    '--ping.manualRouting=true',
    '--providers.file.filename=routes.yaml',
  ]),
];
const isAllowed = (caller) =>
  fetch(`http://127.0.0.1:${webPort}/`, { headers: { caller } }).then(({ ok }) => ok, () => false);
async function exhaust() {
  let allowed = 0;
  while (allowed < 100 && (await isAllowed('a'))) allowed++;
  return allowed;
}
for (let tries = 0; tries < 300 && !(await isAllowed('probe')); tries++) await pause(100);
const first = await exhaust();
await pause(6_000);
console.log(`allowed ${first}, then ${await exhaust()}`);
for (const server of servers) server.kill('SIGKILL');
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = 'allowed 20, then 20'
