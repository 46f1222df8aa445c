// Preloaded into a server. On SIGUSR2, prints the names of the functions that have run, in one line.
// The function that initializes a module of a bundle has the module's path as its name.
import { Session } from 'node:inspector';

const session = new Session();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true });

process.on('SIGUSR2', () => {
  session.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error !== null) throw error;
    const names = coverage.result.flatMap(({ url, functions }) => {
      const called = functions.filter(({ ranges }) => ranges.some(({ count }) => count > 0));
      return [url, ...called.map(({ functionName }) => functionName)];
    });
    process.stderr.write(`loaded: ${JSON.stringify(names)}\n`);
  });
});
