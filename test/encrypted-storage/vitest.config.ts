// Runs the crash tests of the storage libraries over encryption:
//   npx vitest run --config test/encrypted-storage/vitest.config.ts [FILE]
// With NORI_ENCRYPTION_MUTANT, it runs the test file of that mutant on patched sources instead.

import { fileURLToPath } from 'node:url';
import main from '../../vitest.config.js';
import { root } from '../support/workspace.js';
import { crashTestFiles } from './crash-tests.js';
import { MUTANTS } from './mutants.js';

const [{ define, plugins, resolve, test }] = main.test.projects;
const mutant = MUTANTS[process.env.NORI_ENCRYPTION_MUTANT];
const transform = (code: string, id: string): string =>
  mutant.patches.reduce((text, [file, from, to]) => (id.endsWith(file) ? text.replace(from, to) : text), code);
const encryptMemory = fileURLToPath(new URL('./encrypt-memory.ts', import.meta.url));

// biome-ignore lint/style/noDefaultExport: vitest requires it
export default {
  root,
  define,
  resolve,
  plugins: mutant ? [{ name: 'mutant', enforce: 'pre', transform }, ...plugins] : plugins,
  test: {
    include: mutant ? [`packages/${mutant.file}`] : crashTestFiles(),
    includeTaskLocation: true,
    setupFiles: mutant ? test.setupFiles : [...test.setupFiles, encryptMemory],
    testTimeout: test.testTimeout,
    maxWorkers: 1,
    // The cache would serve a file as an earlier mutant has left it.
    fsModuleCache: false,
  },
};
