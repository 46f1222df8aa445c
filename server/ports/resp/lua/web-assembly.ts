// The parts of the WebAssembly API that we use. TypeScript declares it only together with the DOM.

type Module = { readonly [Symbol.toStringTag]: string };

type Api = {
  readonly Module: new (bytes: Uint8Array) => Module;
  readonly Instance: new (
    module: Module,
    imports: Record<string, Record<string, unknown>>,
  ) => { readonly exports: Record<string, unknown> };
  /** A trap. */
  readonly RuntimeError: new (message: string) => Error;
};

export const WebAssembly = Reflect.get(globalThis, 'WebAssembly') as Api;
