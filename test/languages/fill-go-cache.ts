// Compiles the Go programs that CI's tests need. .ci/run does so in idle time, and the tests' own builds
// then find the packages in Go's cache.
import {
  GO,
  goClientDriver,
  goPrograms,
  goRedisDriver,
  outputOf,
  stockGoLoad,
  WITH_RACE_DETECTOR,
} from './programs.ts';

await goPrograms();
await stockGoLoad();
await goClientDriver();
await goRedisDriver();
await outputOf(['go', 'build', './...'], 'client/go', WITH_RACE_DETECTOR);
await outputOf(['go', 'vet', './...'], 'client/go', GO);
