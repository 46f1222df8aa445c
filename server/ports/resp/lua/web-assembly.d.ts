// The parts of the WebAssembly API that we use. TypeScript declares it only together with the DOM.
declare namespace WebAssembly {
  type Imports = Record<string, Record<string, unknown>>;

  class Module {
    constructor(bytes: Uint8Array);
    static imports(module: Module): { readonly module: string; readonly name: string }[];
    private readonly brand: never;
  }

  class Instance {
    constructor(module: Module, imports: Imports);
    readonly exports: Record<string, unknown>;
  }

  /** A trap. */
  class RuntimeError extends Error {}
}
