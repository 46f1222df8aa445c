// Makes V8 optimize only very hot functions. Most processes of a test live for seconds, in which
// compiling costs more processor time than it saves. Servers load this file with --require.
const v8 = require('node:v8');

const { setFlagsFromString } = v8;

function delayOptimization() {
  setFlagsFromString('--invocation-count-for-maglev=5000');
  setFlagsFromString('--invocation-count-for-turbofan=30000');
}

// server/startup/tune-engine.ts lowers these thresholds, also in released versions.
v8.setFlagsFromString = (flag) => {
  if (flag.startsWith('--invocation-count-for-')) delayOptimization();
  else setFlagsFromString(flag);
};
