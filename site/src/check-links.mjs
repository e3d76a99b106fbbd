import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createMarkdownRenderer } from 'vitepress';
import { SiteError } from './site-error.mjs';

/**
 * Fails for a link to a missing page, file or heading, and for an image from another host. VitePress itself checks only
 * pages. This uses its parser, so the anchors are those of the built site.
 * @type {(config: import('vitepress').SiteConfig) => Promise<void>}
 */
export const checkLinks = async ({ srcDir, pages, markdown, site }) => {
  const parser = await createMarkdownRenderer(srcDir, markdown, site.base);
  const tokensByPage = new Map(pages.map((page) => [page, parser.parse(readFileSync(join(srcDir, page), 'utf8'), {})]));

  /** @type {(page: string, address: string, isImage: boolean) => string | undefined} */
  const faultOf = (page, address, isImage) => {
    if (/^([a-z]+:|\/\/)/.test(address)) return isImage ? 'is an image on another host' : undefined;
    const { pathname, hash } = new URL(address, `file:///${page}`);
    const [path, anchor] = [pathname, hash].map((part) => decodeURIComponent(part.slice(1)));
    const tokens = tokensByPage.get(path);
    if (tokens === undefined) return existsSync(join(srcDir, 'public', path)) ? undefined : 'does not exist';
    return anchor === '' || tokens.some((token) => token.attrGet('id') === anchor) ? undefined : 'names no heading';
  };

  const faults = [...tokensByPage].flatMap(([page, tokens]) =>
    tokens
      .flatMap((token) => token.children ?? [])
      .flatMap((token) => {
        const address = token.attrGet('href') ?? token.attrGet('src');
        const fault = address && faultOf(page, address, token.type === 'image');
        return fault ? [`  ${page}: ${address} ${fault}`.replace(/(?<=[ /])index\.md/g, 'README.md')] : [];
      }),
  );
  if (faults.length > 0) throw new SiteError(`The site was not built, because of these links:\n${faults.join('\n')}`);
};
