// Generates the WebAssembly module of Lua that the server runs: the build in wasmoon-lua5.1, with
// the additions that server/ports/resp/lua/machine.ts needs. See docs/design/service.md#scripts.
// The package stays at 1.18.10. Later builds use bulk memory instructions, which these additions can
// neither count nor track.
import binaryen from 'binaryen';
import { readFile, writeFile } from 'node:fs/promises';
import {
  BLOCK_BYTES,
  STORE_BYTES_MAX,
  MEMORY_BYTES,
} from '../server/ports/resp/lua/memory-layout.ts';
import { LUA_MODULE, LUA_SOURCE } from './bundle-programs.ts';

/** The loop iterations between two calls of `on_work`. They take less than a millisecond. */
const ITERATIONS = 10_000;
/** Large enough for Binaryen to inline each added function. */
const INLINED_SIZE_MAX = 45;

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
const STORE = /\(([if](?:32|64)\.store\d*)(?: offset=(\d+))?(?: align=\d+)?\n/g;

// The second memory holds the image, the list of the dirty blocks, and one byte for each block that
// says whether it is listed. A store beyond Lua's memory traps at the end of that map.
const BLOCKS = MEMORY_BYTES / BLOCK_BYTES;
const LIST_AT = MEMORY_BYTES;
const MAP_AT = LIST_AT + 4 * BLOCKS;
const IMAGE_PAGES = (MAP_AT + BLOCKS) / 65_536;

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
  module.setFeatures(
    binaryen.Features.MutableGlobals | binaryen.Features.SignExt | binaryen.Features.MultiMemory,
  );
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
  const pages = MEMORY_BYTES / 65_536;
  if (!text.includes(`(memory $0 ${pages} `))
    throw new Error(`${LUA_SOURCE} has another memory size`);
  const stores = new Set<string>();
  const changed = text
    .replace('(import ', (first) => `(import "env" "on_work" (func $on_work))\n${first}`)
    .replaceAll(LOOP_HEADER, (header) => `${header}(call $count)\n`)
    .replaceAll(STORE, (_, store: string, offset: string | undefined) => {
      stores.add(store);
      return `(call $${store} (i32.const ${offset ?? 0})\n`;
    });
  if (/\(\w+\.store/.test(changed)) throw new Error(`${LUA_SOURCE} has a new kind of store`);
  const added = [COUNTING, TRACKING, ...Array.from(stores, trackedStore)].join('\n');
  return changed.replace(MODULE_END, (end) => added + end);
}

// The state of these additions is outside Lua's memory, so a script cannot write it even if it takes
// over that memory.

const COUNTING = `
  (global $left (mut i32) (i32.const ${ITERATIONS}))
  (func $count
    (global.set $left (i32.sub (global.get $left) (i32.const 1)))
    (if (i32.eqz (global.get $left))
      (then (global.set $left (i32.const ${ITERATIONS})) (call $on_work))))`;

const copyWord = (offset: number): string =>
  `(i64.store offset=${offset} (local.get $at) (i64.load $image offset=${offset} (local.get $at)))`;

/** A store marks only the block in which it starts, so `restore` also copies the start of the next. */
const TRACKING = `
  (memory $image (export "image") ${IMAGE_PAGES} ${IMAGE_PAGES})
  (global $listed (export "listed_bytes") (mut i32) (i32.const 0))
  (func $mark (param $at i32) (local $block i32)
    (local.set $block (i32.div_u (local.get $at) (i32.const ${BLOCK_BYTES})))
    (if (i32.eqz (i32.load8_u $image offset=${MAP_AT} (local.get $block)))
      (then
        (i32.store8 $image offset=${MAP_AT} (local.get $block) (i32.const 1))
        (i32.store $image offset=${LIST_AT} (global.get $listed) (local.get $block))
        (global.set $listed (i32.add (global.get $listed) (i32.const 4))))))
  (func (export "mark_dirty") (param $at i32) (param $bytes i32) (local $end i32)
    (local.set $end (i32.add (local.get $at) (local.get $bytes)))
    (if (i32.lt_u (local.get $end) (local.get $at)) (then (unreachable)))
    (local.set $at (i32.and (local.get $at) (i32.const ${-BLOCK_BYTES})))
    (loop $next
      (if (i32.lt_u (local.get $at) (local.get $end))
        (then
          (call $mark (local.get $at))
          (local.set $at (i32.add (local.get $at) (i32.const ${BLOCK_BYTES})))
          (br $next)))))
  (func (export "restore") (local $block i32) (local $at i32)
    (loop $next
      (if (global.get $listed)
        (then
          (global.set $listed (i32.sub (global.get $listed) (i32.const 4)))
          (local.set $block (i32.load $image offset=${LIST_AT} (global.get $listed)))
          (i32.store8 $image offset=${MAP_AT} (local.get $block) (i32.const 0))
          (local.set $at (i32.mul (local.get $block) (i32.const ${BLOCK_BYTES})))
          ${Array.from({ length: BLOCK_BYTES / STORE_BYTES_MAX }, (_, n) => copyWord(n * STORE_BYTES_MAX)).join('\n')}
          (if (i32.ne (local.get $block) (i32.const ${BLOCKS - 1})) (then ${copyWord(BLOCK_BYTES)}))
          (br $next)))))`;

/** Returns a function that replaces an instruction such as `i32.store8`. */
function trackedStore(store: string): string {
  return `
    (func $${store} (param $offset i32) (param $at i32) (param $value ${store.slice(0, 3)})
      (local.set $at (i32.add (local.get $at) (local.get $offset)))
      (call $mark (local.get $at))
      (${store} (local.get $at) (local.get $value)))`;
}
