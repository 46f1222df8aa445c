// Preloaded into a server with --import. On SIGUSR2 it flips the lowest bit of every word in the
// key tables that equals FLIPPED_VALUE from the environment.

const value = Number(process.env['FLIPPED_VALUE']);
const arrays: WeakRef<Int32Array>[] = [];

globalThis.Int32Array = new Proxy(Int32Array, {
  construct(target, args): Int32Array {
    const array = Reflect.construct(target, args) as Int32Array;
    arrays.push(new WeakRef(array));
    return array;
  },
});

process.on('SIGUSR2', () => {
  for (const reference of arrays) {
    const words = reference.deref() ?? new Int32Array(0);
    for (let at = words.indexOf(value); at >= 0; at = words.indexOf(value)) words[at] = value ^ 1;
  }
  process.stdout.write('flipped a bit\n');
});
