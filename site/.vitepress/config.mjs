import { readFileSync } from 'node:fs';
import { defineConfig } from 'vitepress';
import { markdown } from '../src/markdown.mjs';
import { search, searchEngine } from '../src/search/config.mjs';

// Written by src/build.mjs.
const { base, nav, sidebar } = JSON.parse(readFileSync(new URL('../gen/settings.json', import.meta.url), 'utf8'));

// biome-ignore lint/style/noDefaultExport: VitePress requires it
export default defineConfig({
  title: 'NoriKV',
  description: 'The manual and API reference of NoriKV, a sharded, replicated key-value store',
  base,
  srcDir: 'gen',
  outDir: 'dist',
  cacheDir: 'node_modules/.cache/vitepress',
  // Keeps browsers from requesting an icon outside the base path.
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // Otherwise every page contains the list of all pages.
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  markdown: markdown(base),
  themeConfig: { nav, sidebar, search, outline: [2, 3], docFooter: { prev: false, next: false } },
  // The search index is one chunk, which loads with the first search.
  vite: { plugins: [searchEngine], build: { chunkSizeWarningLimit: 4096, reportCompressedSize: false } },
});
