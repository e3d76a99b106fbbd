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
/** On the pages with these prefixes, the sidebar opens only the libraries. */
const LIBRARY_PATHS = ['/docs/libraries', '/packages/nori-'];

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
  const libraries = { text: 'Libraries', link: '/docs/libraries.md', activeMatch: LIBRARY_PATHS.join('|') };
  const reference = { text: 'API reference', link: `/${API_INDEX}` };
  const groups = navigationOf(String(staged.get(pageOf(CONTENTS))));
  const libraryGroups = groups.map((group) => ({ ...group, collapsed: group.text !== libraries.text }));
  const sidebar = {
    '/api/': [{ ...reference, items: api.entryPoints }],
    ...Object.fromEntries(LIBRARY_PATHS.map((path) => [path, libraryGroups])),
    '/': groups,
  };
  writeFileSync(SETTINGS, JSON.stringify({ base, nav: [manual, libraries, reference], sidebar }));
  await build(SITE, { onAfterConfigResolve: checkLinks });
};
