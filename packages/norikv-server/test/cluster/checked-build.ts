// A build of the server with all assertions, which releases lack.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { bundleRuntime, entriesOfBundle } from '../../../../scripts/build/bundle.mjs';
import { root } from '../../../../test/support/workspace.js';

/** The code around an assertion may catch its error, so a violation ends the process. */
const ENTRY = `import { writeSync } from 'node:fs';
Object.defineProperty(globalThis, 'NORI_VIOLATION', {
  set(error) {
    writeSync(2, error.stack + '\\n');
    process.exit(70);
  },
});
await import('./launch.cjs');
`;

/** Returns its command, which lasts until the end of the test. */
export const buildChecked = async (): Promise<string> => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-checked-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }');
  await bundleRuntime(entriesOfBundle(), { outdir: dir, hasChecks: true });
  writeFileSync(join(dir, 'checked.js'), ENTRY);
  return join(dir, 'checked.js');
};
