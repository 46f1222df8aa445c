// Compiles the Go programs of this suite. .ci/run does so in idle time, and the tests' own builds
// then find the packages in Go's cache.
import {
  envoyRateLimitService,
  goLimiters,
  goPrograms,
  goRedisDriver,
  goTlsClient,
  redisExporter,
  redsyncApplication,
} from './programs.ts';

await goPrograms();
await goRedisDriver();
await goTlsClient();
await goLimiters();
await redsyncApplication();
await envoyRateLimitService();
await redisExporter();
