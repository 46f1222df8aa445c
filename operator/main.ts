#!/usr/bin/env node
import { messageOf } from '../common/model/error.ts';
import { openStandardOutput } from '../common/process/log-output.ts';
import { createProcessLogger } from '../common/process/process-logger.ts';
import { checkNodeVersion } from '../common/process/node-version.ts';
import { packageVersion } from '../common/process/version.ts';

checkNodeVersion('atomic-operator', 1);

// Imported after the version check, because older versions of Node cannot load them.
const { parseOperatorFlags } = await import('./flags.ts');
const { runOperator } = await import('./run.ts');

const options = parseOperatorFlags(process.argv.slice(2), packageVersion());
const output = openStandardOutput();
const logger = createProcessLogger({
  level: options.logLevel,
  format: options.logFormat,
  output,
  // The lines about one cluster must not hide those about another.
  subjectFields: ['object', 'namespace'],
});
const stopping = new AbortController();

for (const name of ['SIGTERM', 'SIGINT'] as const) {
  process.once(name, () => {
    logger.info('stopping', { reason: name });
    stopping.abort();
  });
}

// The process state is unknown after an uncaught exception, so exit.
process.on('uncaughtException', (error) => {
  logger.error('uncaught exception, exiting', {
    error: error.stack ?? error.message,
  });
  process.exit(1);
});

try {
  await runOperator(options, {
    logger,
    signal: stopping.signal,
    droppedLogLines: () => output.droppedLines,
  });
  process.exit(0);
} catch (error) {
  logger.error('the operator failed, exiting', {
    error: messageOf(error),
  });
  process.exit(1);
}
