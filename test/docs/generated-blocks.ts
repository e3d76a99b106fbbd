// Generated parts of documents. A block lies between `<!-- NAME -->` and `<!-- /NAME -->`.
import { join } from 'node:path';
import { expect } from 'vitest';
import { readText, root } from '../support/workspace.js';

export const table = (header: readonly string[], rows: readonly (readonly string[])[]): string =>
  [header, header.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');

/** Fails unless the document has these blocks. `npm run docs` writes them instead. */
export const expectBlocks = async (path: string, blocks: Readonly<Record<string, string>>): Promise<void> => {
  let text = readText(path);
  for (const [name, content] of Object.entries(blocks)) {
    const block = new RegExp(`(?<=<!-- ${name} -->\\n).*?(?=<!-- /${name} -->)`, 's');
    expect(block.test(text), `${path} has the block ${name}`).toBe(true);
    text = text.replace(block, () => `${content}\n`);
  }
  await expect(text).toMatchFileSnapshot(join(root, path), 'run `npm run docs`');
};
