// Entry point of the image. The first argument selects the program to run.
const PROGRAMS = {
  server: '../dist/atomic-server/main.cjs',
  client: '../dist/atomic/main.js',
  operator: '../dist/atomic-operator/main.js',
};

const [name, ...args] = process.argv.slice(2);
const program = Object.hasOwn(PROGRAMS, name ?? '') ? PROGRAMS[name] : undefined;
if (program === undefined) {
  const names = Object.keys(PROGRAMS).join(', ');
  process.stderr.write(
    `atomicraft: expected one of ${names}, then its flags; got "${name ?? ''}"\n`,
  );
  process.exitCode = 64;
} else {
  process.argv = [process.argv[0], `atomicraft ${name}`, ...args];
  await import(program);
}
