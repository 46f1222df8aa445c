// Generates the WebAssembly module of Lua that the server runs: the build in wasmoon-lua5.1, with
// the additions that server/ports/resp/lua/machine.ts needs. See docs/design/scripts.md.
import binaryen from 'binaryen';
import { readFile, writeFile } from 'node:fs/promises';
import { LUA_MODULE, LUA_SOURCE } from './bundle-programs.ts';

/** The loop iterations between two calls of `on_work`. They take less than a millisecond. */
const ITERATIONS = 10_000;
/** Large enough for Binaryen to inline each added function. */
const INLINED_SIZE_MAX = 20;

/** The imports that the host provides. The others, for files, processes and time, are removed. */
const KEPT_IMPORTS: ReadonlySet<string> = new Set([
  '_emscripten_throw_longjmp',
  'emscripten_memcpy_js',
  'emscripten_resize_heap',
  'invoke_vii',
]);

const IMPORT = /\(import "\w+" "(\w+)" (\(func .*)\)\)\n/g;
const LOOP_HEADER = /\(loop \S+(?: \(result \w+\))?\n/g;
const MODULE_END = /\)\s*$/;
/** Emscripten's first global. */
const STACK_POINTER = '$global$0';

export async function writeLuaModule(): Promise<void> {
  await writeFile(LUA_MODULE, await luaModule());
}

/** Returns the module's path if it is out of date. */
export async function staleLuaModule(): Promise<string[]> {
  return (await readFile(LUA_MODULE)).equals(await luaModule()) ? [] : [LUA_MODULE];
}

async function luaModule(): Promise<Uint8Array> {
  const module = binaryen.parseText(
    instrumented(withoutHostAccess(binaryen.readBinary(await readFile(LUA_SOURCE)).emitText())),
  );
  // Without bulk memory, no single instruction takes long.
  module.setFeatures(binaryen.Features.MutableGlobals | binaryen.Features.SignExt);
  binaryen.setOptimizeLevel(3);
  binaryen.setShrinkLevel(0);
  binaryen.setAlwaysInlineMaxSize(INLINED_SIZE_MAX);
  module.optimize();
  if (!module.validate()) throw new Error(`cannot instrument ${LUA_SOURCE}; see the errors above`);
  return module.emitBinary();
}

function withoutHostAccess(text: string): string {
  const stubs: string[] = [];
  const kept = text.replaceAll(IMPORT, (line, name: string, signature: string) => {
    if (KEPT_IMPORTS.has(name)) return line;
    // The memory starts as zeros, which is an empty environment.
    stubs.push(`${signature} ${name.startsWith('environ_') ? '(i32.const 0)' : '(unreachable)'})`);
    return '';
  });
  return kept.replace(MODULE_END, (end) => stubs.join('\n') + end);
}

/**
 * Counting loops is enough: each recursion of Lua that can branch, such as matching and sorting,
 * also loops. Binaryen's pass `log-execution` counts calls too, which slows scripts by up to 60 %.
 */
function instrumented(text: string): string {
  const [malloc, realloc] = [implementationOf('malloc', text), implementationOf('realloc', text)];
  return text
    .replace('(import ', (first) => `(import "env" "on_work" (func $on_work))\n${first}`)
    .replaceAll(LOOP_HEADER, (header) => `${header}(call $count)\n`)
    .replaceAll(`(global.set ${STACK_POINTER}\n`, () => '(call $set_stack\n')
    .replaceAll(`(call ${malloc}\n`, () => '(call $malloc\n')
    .replaceAll(`(call ${realloc}\n`, () => '(call $realloc\n')
    .replace(MODULE_END, (end) => additions(malloc, realloc) + end);
}

/** Returns the function to which an export forwards. The module's own code calls it directly. */
function implementationOf(name: string, text: string): string {
  const exported = new RegExp(String.raw`\(export "${name}" \(func (\S+)\)\)`).exec(text)?.[1];
  const [, body = ''] = text.split(`\n (func ${exported ?? ''} `);
  const called = /^.*\n\s*\(call (\S+)/.exec(body)?.[1];
  if (called === undefined)
    throw new Error(`${name} has changed in ${LUA_SOURCE}; adapt this file`);
  return called;
}

/** The state is in globals, which a script cannot write even if it takes over Lua's memory. */
function additions(malloc: string, realloc: string): string {
  return `
    (global $left (mut i32) (i32.const ${ITERATIONS}))
    (global $stack_low (export "stack_low") (mut i32) (i32.const 0))
    (global $heap_high (export "heap_high") (mut i32) (i32.const 0))
    (func $count
      (global.set $left (i32.sub (global.get $left) (i32.const 1)))
      (if (i32.eqz (global.get $left))
        (then (global.set $left (i32.const ${ITERATIONS})) (call $on_work))))
    (func $set_stack (param $at i32)
      (global.set ${STACK_POINTER} (local.get $at))
      (if (i32.lt_s (local.get $at) (global.get $stack_low))
        (then (global.set $stack_low (local.get $at)))))
    (func $allocated (param $at i32) (param $bytes i32) (result i32) (local $end i32)
      (local.set $end (i32.add (local.get $at) (local.get $bytes)))
      (if (i32.gt_u (local.get $end) (global.get $heap_high))
        (then (if (local.get $at) (then (global.set $heap_high (local.get $end))))))
      (local.get $at))
    (func $malloc (param $bytes i32) (result i32)
      (call $allocated (call ${malloc} (local.get $bytes)) (local.get $bytes)))
    (func $realloc (param $at i32) (param $bytes i32) (result i32)
      (call $allocated (call ${realloc} (local.get $at) (local.get $bytes)) (local.get $bytes)))`;
}
