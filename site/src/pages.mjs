// Collects the documents, and every file and folder that they link to, so that a reader needs no clone.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { renderDiagrams } from './diagrams.mjs';
import { folderListing, sourcePage } from './file-pages.mjs';
import { pageOf, ROOT, unhidden } from './paths.mjs';

/** Published even if no page links to them. */
const ALWAYS = /^README\.md$|^docs\/.*\.md$|CHANGELOG\.md$|^deploy\//;
const IMAGE = /\.(png|svg|jpe?g|gif|webp)$/;
/** Code is matched so that what looks like a comment or a link inside it stays unchanged. */
const CODE_COMMENT_OR_LINK = /^ *(`{3,}).*?^ *\1|(`+).+?\2|<!--.*?-->|\[((?:`[^`]*`|[^[\]`])*)\]\(([^)\s]+)\)/gms;

/**
 * Leaves out what git ignores, such as data directories and certificates.
 * @type {() => string[]}
 */
const repositoryFiles = () =>
  execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: ROOT, encoding: 'utf8' })
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(ROOT, file)));

/**
 * @param {ReadonlyMap<string, string>} declarations see `writeApiReference`
 * @returns {Promise<Map<string, string | Uint8Array>>} the input of VitePress, by path
 */
export async function collectPages(declarations) {
  const files = repositoryFiles();
  const wanted = new Set(files.filter((file) => ALWAYS.test(file)));
  /** @type {Map<string, string | Uint8Array>} */
  const staged = new Map();

  /**
   * Returns a link's address in the site, and queues its target. A broken link is left for `checkLinks` to report.
   * @type {(from: string, text: string, href: string) => string}
   */
  const follow = (from, text, href) => {
    if (/^(#|[a-z]+:)/.test(href)) return href;
    const [relative, anchor = ''] = href.split(/(?=#)/);
    const path = posix.join(posix.dirname(from), decodeURI(relative)).replace(/\/$/, '');
    const reference = declarations.get(`${path}#${text.replaceAll('`', '')}`);
    if (reference !== undefined) return reference;
    const isFolder = path === '.' || files.some((file) => file.startsWith(`${path}/`));
    if (!isFolder && !files.includes(path)) return href;
    const target = isFolder ? posix.join(path, 'README.md') : path;
    wanted.add(target);
    return encodeURI(IMAGE.test(target) ? `/files/${unhidden(target)}` : `/${pageOf(target)}`) + anchor;
  };

  /** @type {(path: string) => string} */
  const readDocument = (path) => {
    const folder = posix.dirname(path);
    if (!files.includes(path)) return `---\nsearch: false\n---\n# \`${folder}/\`\n\n${folderListing(folder, files)}`;
    const text = readFileSync(join(ROOT, path), 'utf8');
    // An example's README need not link to all of its files.
    return folder.startsWith('examples/') ? `${text}\n## Files\n\n${folderListing(folder, files)}` : text;
  };

  // The set grows during the loop.
  for (const path of wanted) {
    if (path.endsWith('.md')) {
      const linked = readDocument(path).replace(CODE_COMMENT_OR_LINK, (match, _fence, _ticks, text, href) => {
        if (href !== undefined) return `[${text}](${follow(path, text, href)})`;
        return match.startsWith('<!--') ? '' : match;
      });
      const { markdown, images } = await renderDiagrams(path, linked);
      staged.set(pageOf(path), markdown);
      for (const [url, svg] of images) staged.set(`public${url}`, svg);
    } else {
      const content = readFileSync(join(ROOT, path));
      staged.set(`public/files/${unhidden(path)}`, content);
      if (!IMAGE.test(path)) staged.set(pageOf(path), sourcePage(path, content.toString()));
      // Scripts and manifests refer to their neighbours.
      if (path.startsWith('deploy/')) wanted.add(`${posix.dirname(path)}/README.md`);
    }
  }
  return staged;
}
