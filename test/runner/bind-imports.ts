// Vitest turns each use of an imported name into a call of a getter, which V8 cannot inline. This plugin makes the
// sources read their imports once instead. That is equivalent, because they export no variables and have no cycles.
import type { Plugin } from 'vitest/config';

const SOURCE = /\/packages\/[^/]+\/src\/.*\.ts$/;
const OWN_IMPORT = /^import \{([^}]*)\} from (["'](?:\.|nori)[^"']*["']);/gm;

/** @param code JavaScript. Every line keeps its number, so that its source map stays valid. */
export const bindImports = (code: string): string =>
  code.replace(
    OWN_IMPORT,
    (_, names: string, from: string, at: number) =>
      `import * as module$${at} from ${from}; const {${names.replaceAll(' as ', ': ')}} = module$${at};`,
  );

export const bindImportsPlugin: Plugin = {
  name: 'bind-imports',
  transform: (code, id) => (SOURCE.test(id) ? { code: bindImports(code), map: null } : undefined),
};
