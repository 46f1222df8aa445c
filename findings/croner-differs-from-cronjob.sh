#!/bin/sh
# croner 11.2.0 differs from a Kubernetes CronJob (robfig/cron 3.0.1) on the same schedule: it
# rejects "0/6", runs "0 0 */1 * 1" daily, and moves a time that daylight saving skips.
# A CronJob gives: step=2026-03-27T06:00 mondays=2026-03-30T00:00 skipped=2026-03-30T00:30
# Output seen: step=rejected mondays=2026-03-28T00:00 skipped=2026-03-29T01:00
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . croner@11.2.0
cat >probe.mjs <<'JS'
import { Cron } from 'croner';

function next(pattern, timezone, after) {
  try {
    return new Cron(pattern, { timezone }).nextRun(new Date(after)).toISOString().slice(0, 16);
  } catch {
    return 'rejected';
  }
}
const step = next('0 0/6 * * *', 'UTC', '2026-03-27T01:00Z');
const mondays = next('0 0 */1 * 1', 'UTC', '2026-03-27T01:00Z');
const skipped = next('30 2 * * *', 'Europe/Berlin', '2026-03-28T12:00Z');
console.log(`step=${step} mondays=${mondays} skipped=${skipped}`);
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = 'step=rejected mondays=2026-03-28T00:00 skipped=2026-03-29T01:00'
