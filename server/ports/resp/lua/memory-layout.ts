// The sizes on which machine.ts and scripts/generated-lua.ts agree.

/** Lua's memory, which never grows: 12 MiB for the heap and 4 for the C stack. */
export const MEMORY_BYTES = 16 << 20;
/** The unit in which changes to the memory are tracked. */
export const BLOCK_BYTES = 128;
/** A store that starts in one block can end in the next. */
export const STORE_BYTES_MAX = 8;
