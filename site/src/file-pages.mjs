// Markdown for the files and folders that are not documents.
import { posix } from 'node:path';
import { pageOf, unhidden } from './paths.mjs';

/** What readers copy. Highlighting the product's source as well would take most of the build's time. */
const HIGHLIGHTED = /^(examples|deploy)\/.*\.([cm]?js|ts|py|go|java|sh|yaml)$|\.proto$/;

/** @type {(path: string, content: string) => string} */
export const sourcePage = (path, content) => {
  const language = HIGHLIGHTED.test(path) ? posix.extname(path).replace(/^\.[cm]?/, '') : 'text';
  const fence = '`'.repeat(Math.max(2, ...(content.match(/`{3,}/g) ?? []).map(({ length }) => length)) + 1);
  const folder = path.startsWith('deploy/') ? ` · [Folder](/${pageOf(`${posix.dirname(path)}/README.md`)})` : '';
  return [
    '---\nsearch: false\naside: false\n---',
    `# \`${path}\``,
    `[Download](/files/${encodeURI(unhidden(path))})${folder}`,
    `${fence}${language}\n${content.trimEnd()}\n${fence}\n`,
  ].join('\n\n');
};

/** @type {(folder: string, files: readonly string[]) => string} */
export const folderListing = (folder, files) =>
  files
    .filter((file) => file.startsWith(`${folder}/`) && file !== `${folder}/README.md`)
    .map((file) => posix.relative(folder, file))
    .map((name) => `- [\`${name}\`](${encodeURI(name)})\n`)
    .join('');
