// Preloaded into a server to make its wall clock jump on each SIGUSR2. The offsets are whole hours,
// so that its log can still be compared with the logs of other servers.

const HOUR_MS = 3_600_000;
const OFFSETS_MS = [0, HOUR_MS, 0, -HOUR_MS];
const RealDate = Date;
let jumps = 0;

process.on('SIGUSR2', () => {
  jumps++;
});

function now(): number {
  return RealDate.now() + (OFFSETS_MS[jumps % OFFSETS_MS.length] ?? 0);
}

globalThis.Date = new Proxy(RealDate, {
  construct: (target, args: unknown[], newTarget) =>
    Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget) as object,
  get: (target, name): unknown => (name === 'now' ? now : Reflect.get(target, name)),
});
