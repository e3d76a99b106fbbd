import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { SSTABLE_ERROR_CODES } from '../src/errors.js';

test('the README explains every error code', async () => {
  const readme = await readFile(new URL('../README.md', import.meta.url), 'utf8');
  for (const code of SSTABLE_ERROR_CODES) expect(readme).toContain(`\`${code}\``);
});
