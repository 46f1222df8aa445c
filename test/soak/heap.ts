import { readFileSync } from 'node:fs';

/** The live memory of a process in bytes. */
export type Heap = {
  /** Bytecode, machine code and type feedback. */
  readonly codeBytes: number;
  /** The contents of buffers, outside the caches. */
  readonly bufferBytes: number;
  /** For each class of cache, what only the caches retain. */
  readonly caches: ReadonlyMap<string, number>;
  /** Everything else, by constructor or type. */
  readonly data: ReadonlyMap<string, number>;
};

/** V8's format. Nodes and edges are rows of numbers, and the edges are in the order of their nodes. */
type SnapshotFile = {
  readonly snapshot: {
    readonly meta: Record<'node_fields' | 'edge_fields', string[]> &
      Record<'node_types' | 'edge_types', [string[]]>;
  };
  readonly nodes: readonly number[];
  readonly edges: readonly number[];
  readonly strings: readonly string[];
};

type HeapNode = { readonly kind: string; readonly bytes: number; readonly references: number[] };

const ROOT = 0;
const CODE = '(code)';
/** V8's table of unique strings keeps none alive, but its edges are not marked as weak. */
const STRING_TABLE = '(Internalized strings)';
const BUFFERS = 'system / JSArrayBufferData';

/** Divides the objects of a heap snapshot, which V8 takes after a full collection. */
export function readHeap(file: string, cacheClasses: readonly string[]): Heap {
  const nodes = nodesOf(JSON.parse(readFileSync(file, 'utf8')) as SnapshotFile);
  const instances = cacheClasses.map((name) => ({
    name,
    indexes: nodes.flatMap(({ kind }, index) => (kind === name ? [index] : [])),
  }));
  const visited = new Set([ROOT, ...instances.flatMap(({ indexes }) => indexes)]);
  const data = visit(nodes, [ROOT], visited);
  const codeBytes = data.get(CODE) ?? 0;
  const bufferBytes = data.get(BUFFERS) ?? 0;
  data.delete(CODE);
  data.delete(BUFFERS);
  const caches = new Map(
    instances.map(({ name, indexes }) => [name, totalOf(visit(nodes, indexes, visited))]),
  );
  return { codeBytes, bufferBytes, caches, data };
}

export function totalOf(sizes: ReadonlyMap<string, number>): number {
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
}

/** Returns the bytes, by kind, that `starts` reach without passing `visited`, which it extends. */
function visit(
  nodes: readonly HeapNode[],
  starts: readonly number[],
  visited: Set<number>,
): Map<string, number> {
  const sizes = new Map<string, number>();
  const queue = [...starts];
  for (const index of queue) {
    const { kind, bytes, references } = itemAt(nodes, index);
    sizes.set(kind, (sizes.get(kind) ?? 0) + bytes);
    for (const target of references) {
      if (!visited.has(target)) queue.push(target);
      visited.add(target);
    }
  }
  return sizes;
}

function nodesOf({ snapshot: { meta }, nodes, edges, strings }: SnapshotFile): HeapNode[] {
  const nodeField = fieldReader(nodes, meta.node_fields);
  const edgeField = fieldReader(edges, meta.edge_fields);
  const weak = meta.edge_types[0].indexOf('weak');
  let edge = 0;
  return Array.from({ length: nodes.length / meta.node_fields.length }, (_, node) => {
    const name = itemAt(strings, nodeField(node, 'name'));
    const references: number[] = [];
    for (const end = edge + nodeField(node, 'edge_count'); edge < end; edge++) {
      if (edgeField(edge, 'type') === weak || name === STRING_TABLE) continue;
      references.push(edgeField(edge, 'to_node') / meta.node_fields.length);
    }
    const type = itemAt(meta.node_types[0], nodeField(node, 'type'));
    return { kind: kindOf(type, name), bytes: nodeField(node, 'self_size'), references };
  });
}

function kindOf(type: string, name: string): string {
  // In these lists, V8 records which optimized code depends on the shape of an object.
  if (type === 'hidden' && name === 'system / WeakArrayList') return CODE;
  return type === 'object' || type === 'native' ? name : `(${type})`;
}

function fieldReader(rows: readonly number[], fields: readonly string[]) {
  return (row: number, field: string) => itemAt(rows, row * fields.length + fields.indexOf(field));
}

function itemAt<Item>(items: readonly Item[], index: number): Item {
  const item = items[index];
  if (item === undefined) {
    throw new Error(`the heap snapshot refers to item ${index} of ${items.length}`);
  }
  return item;
}
