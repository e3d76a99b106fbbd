// The folders of the build, and the place of each repository file in the site.
import { join, resolve } from 'node:path';

export const SITE = resolve(import.meta.dirname, '..');
export const ROOT = resolve(SITE, '..');
/** The input of VitePress. The repository's checks skip folders with this name. */
export const STAGE = join(SITE, 'gen');
/** The generated part of the VitePress configuration. */
export const SETTINGS = join(STAGE, 'settings.json');
export const OUTPUT = join(SITE, 'dist');

/**
 * VitePress and many web servers skip names that start with a dot.
 * @type {(path: string) => string}
 */
export const unhidden = (path) => path.replace(/(^|\/)\./g, '$1dot-');

/**
 * The page that shows a file, relative to STAGE. Pages keep the repository's layout.
 * @type {(file: string) => string}
 */
export const pageOf = (file) =>
  unhidden(file.endsWith('.md') ? file.replace(/(^|\/)README\.md$/, '$1index.md') : `${file}.source.md`);
