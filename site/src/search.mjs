// The search runs in the browser, on an index with one entry per section. VitePress sends the functions of `miniSearch`
// there as source text, so they cannot use anything else in this module.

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
        fields: ['title', 'titles', 'text', 'definitions'],
        extractField: (section, field) =>
          field === 'definitions' ? section.text.match(/⟦\w+⟧/g)?.join(' ') : section[field],
        // Underscores do not split, so an error code or a metric is one term.
        tokenize: (text) => text.split(/[^\p{L}\p{N}_]+/u),
        // A plural matches its singular.
        processTerm: (term) => term.toLowerCase().replace(/(?<=..[^s])s$/, ''),
      },
      searchOptions: {
        combineWith: 'AND',
        boost: { title: 4, definitions: 4, text: 2, titles: 1 },
        boostDocument: (id, _term, section) => {
          // Most readers want the guides, not the history, the byte layouts or a field of the same name.
          if (/CHANGELOG|\/api\/norikv\/|\/docs\/formats\/|\/test\//.test(id)) return 0.4;
          // A page about a topic comes before a section about it.
          return section?.titles.length === 0 ? 1.5 : 1;
        },
      },
    },
  },
};
