// Makes VitePress index the pages, and query that index through engine.mjs.
import { join } from 'node:path';
import { INDEX } from './terms.mjs';

/** @type {import('vite').Plugin} The search box has no hook for its queries, so its import is redirected. */
export const searchEngine = {
  name: 'search-engine',
  enforce: 'pre',
  resolveId: (source, importer) =>
    source === 'minisearch' && importer?.includes('VPLocalSearchBox') ? join(import.meta.dirname, 'engine.mjs') : null,
};

/** @type {import('vitepress').DefaultTheme.Config['search']} */
export const search = {
  provider: 'local',
  options: {
    detailedView: true,
    _render(source, env, parser) {
      const isReference = env.relativePath.startsWith('api/');
      // An entry point's index only repeats its pages.
      if (source.startsWith('---\nsearch: false') || (isReference && env.relativePath.endsWith('index.md'))) return '';
      const html = parser.render(source, { ...env, isForSearch: true });
      // Headings below a member only label the parts of its signature.
      if (isReference) return html.replace(/<h([4-6]).*?<\/h\1>/g, '');
      // A table row that starts with an error code, a metric or a variable defines it. Mark it for `extractField`.
      return html.replace(/<tr>\s*<td>.*?<\/td>/g, (cell) => cell.replace(/<code>(\w+_\w+)/g, '<code>⟦$1⟧'));
    },
    miniSearch: {
      options: {
        ...INDEX,
        extractField: (section, field) =>
          field === 'definitions' ? section.text.match(/⟦\w+⟧/g)?.join(' ') : section[field],
      },
    },
  },
};
