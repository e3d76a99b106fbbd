// A build of the server with all assertions, which releases lack.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { buildPrograms } from '../../../../scripts/build/programs.mjs';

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
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }');
  await buildPrograms(dir, { hasChecks: true, only: ['launch', 'cli', 'lsm-worker'] });
  writeFileSync(join(dir, 'checked.js'), ENTRY);
  return join(dir, 'checked.js');
};
