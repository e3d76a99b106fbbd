/** The part of the WebAssembly API used here. Node's type definitions do not include it. */
interface WebAssemblyHost {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object, imports?: object) => { readonly exports: unknown };
}

/**
 * Compiles a module, and returns a function that creates an instance of it.
 * @throws if the runtime has no WebAssembly, or rejects the module
 */
export function compileWasm<Exports>(bytes: Uint8Array, imports?: object): () => Exports {
  const { Module, Instance } = (globalThis as unknown as { readonly WebAssembly: WebAssemblyHost }).WebAssembly;
  const module = new Module(bytes);
  return () => new Instance(module, imports).exports as Exports;
}
