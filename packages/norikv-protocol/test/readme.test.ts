import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { ERROR_TABLE } from '../src/index.js';

test('the error table of the README matches ERROR_TABLE', async () => {
  const readme = await readFile(new URL('../README.md', import.meta.url), 'utf8');
  for (const [name, { number, connectCode, grpcStatus, httpStatus }] of Object.entries(ERROR_TABLE)) {
    const cells = [number, `\`${name}\``, `\`${connectCode}\` (${grpcStatus})`, httpStatus];
    expect(readme).toContain(`| ${cells.join(' | ')} |`);
  }
});
