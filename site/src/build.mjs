// Builds the site: stages the API reference and the documents as Markdown, checks their links, and runs VitePress.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'vitepress';
import { linkEntryPoints, writeApiReference } from './api.mjs';
import { checkLinks } from './check-links.mjs';
import { navigationOf } from './navigation.mjs';
import { collectPages } from './pages.mjs';
import { pageOf, SETTINGS, SITE, STAGE } from './paths.mjs';

const CONTENTS = 'docs/README.md';
const API_INDEX = 'docs/api.md';

/** @type {(base: string) => Promise<void>} */
export const buildSite = async (base) => {
  rmSync(STAGE, { recursive: true, force: true });
  const api = await writeApiReference();
  const staged = await collectPages(api.declarations);
  staged.set(API_INDEX, linkEntryPoints(String(staged.get(API_INDEX)), api.entryPoints));
  for (const [path, content] of staged) {
    mkdirSync(dirname(join(STAGE, path)), { recursive: true });
    writeFileSync(join(STAGE, path), content);
  }

  const manual = { text: 'Manual', link: `/${pageOf(CONTENTS)}` };
  const reference = { text: 'API reference', link: `/${API_INDEX}` };
  const sidebar = {
    '/api/': [{ ...reference, items: api.entryPoints }],
    '/': navigationOf(String(staged.get(pageOf(CONTENTS)))),
  };
  writeFileSync(SETTINGS, JSON.stringify({ base, nav: [manual, reference], sidebar }));
  await build(SITE, { onAfterConfigResolve: checkLinks });
};
