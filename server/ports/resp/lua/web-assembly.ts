// The parts of the WebAssembly API that we use. TypeScript declares it only together with the DOM.

export type Imports = Record<string, Record<string, unknown>>;

type Module = { readonly [Symbol.toStringTag]: string };

type Api = {
  readonly Module: {
    new (bytes: Uint8Array): Module;
    imports(module: Module): { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new (
    module: Module,
    imports: Imports,
  ) => { readonly exports: Record<string, unknown> };
  /** A trap. */
  readonly RuntimeError: new (message: string) => Error;
};

export const WebAssembly = Reflect.get(globalThis, 'WebAssembly') as Api;
