const loaded: Record<string, unknown> = {};

/**
 * `process.getBuiltinModule` with a cache, for hot paths. It keeps the start of a short program quick: an `import` loads
 * its module even if the program never needs it, and with it everything that the module would load on first use.
 */
export const builtinModule = ((name: string): unknown =>
  (loaded[name] ??= process.getBuiltinModule(name))) as typeof process.getBuiltinModule;

/** An `import` of node:fs would load its streams and watchers too. */
export const fs: typeof import('node:fs') = /* @__PURE__ */ builtinModule('node:fs');
