// Makes VitePress read plain Markdown with GitHub's anchors. Placeholders such as <id>, {tag} and {{ name }} stay text.
import { slug } from 'github-slugger';

/** @type {(base: string) => import('vitepress').MarkdownOptions} */
export const markdown = (base) => ({
  html: false,
  linkify: false,
  attrs: { disable: true },
  anchor: { slugify: (heading) => slug(heading) },
  config(parser) {
    parser.disable('emoji');

    // Files are not pages: the router must leave these links to the browser.
    parser.core.ruler.push('file-links', ({ tokens, env }) => {
      if (env.relativePath === undefined) return;
      for (const token of tokens.flatMap(({ children }) => children ?? [])) {
        const name = token.type === 'image' ? 'src' : 'href';
        const address = token.attrGet(name);
        if (!address?.startsWith('/files/')) continue;
        token.attrSet(name, base + address.slice(1));
        if (name === 'href') token.attrPush(address.endsWith('.svg') ? ['target', '_self'] : ['download', '']);
      }
    });

    // Vue gets each page as a string, so it interprets nothing, and has no large template to compile.
    const render = parser.render.bind(parser);
    parser.render = (source, env) => {
      const html = render(source, env);
      return env?.isForSearch ? html : `<div v-html="${parser.utils.escapeHtml(JSON.stringify(html))}"></div>`;
    };
  },
});
