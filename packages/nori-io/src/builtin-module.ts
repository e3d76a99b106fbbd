import Module from 'node:module';

const loaded: Record<string, unknown> = {};

/**
 * Like `process.getBuiltinModule`, which Node.js 21 to 22.2 lack. It keeps the start of a short program quick: an
 * `import` loads its module even if the program never needs it, and with it everything that the module would load on
 * first use.
 */
export const builtinModule = ((name: string): unknown =>
  (loaded[name] ??=
    process.getBuiltinModule?.(name) ??
    Module.createRequire(process.execPath)(name))) as typeof process.getBuiltinModule;
