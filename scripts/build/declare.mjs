// Emits the declarations of the packages' sources, file by file. tsup then bundles those of each package. If it emitted
// them itself, each package's build would parse the types of Node.js and of the other packages again.
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { root } from '../release/packages.mjs';

/**
 * Writes to .turbo/types, in the layout of packages/.
 * @param {readonly string[]} sources the entry points
 */
export function declare(sources) {
  const outDir = join(root, '.turbo/types');
  rmSync(outDir, { recursive: true, force: true });
  const config = { ...JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8')), include: [], files: sources };
  const { fileNames, options } = ts.parseJsonConfigFileContent(config, ts.sys, root, {
    noEmit: false,
    emitDeclarationOnly: true,
    // `npm run check` checks the types.
    noCheck: true,
    rootDir: join(root, 'packages'),
    outDir,
  });
  const { diagnostics } = ts.createProgram(fileNames, options).emit();
  if (diagnostics.length > 0) throw new Error(ts.formatDiagnostics(diagnostics, ts.createCompilerHost(options)));
}
