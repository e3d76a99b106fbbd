// Copies a built package to a folder, in the form in which it is packed or published.
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { ownDependenciesOf, PACKAGES, root } from './packages.mjs';

/**
 * @typedef {object} Staging
 * @property {'archive' | 'registry'} target
 * @property {{ url: string, commit: string }} [repository] its address on GitHub
 */

/** A code block or span, which is matched only to skip it, or a relative link. */
const LINK = /^ *```.*?^ *```|`[^`\n]*`|(!?)\[((?:[^[\]]|\[[^[\]]*\])*)\]\((?![a-z]+:|#)([^)#\s]+)(#[^)\s]*)?\)/gms;

/** @type {(name: string, dir: string, staging: Staging) => void} */
export function stage(name, dir, staging) {
  const { folder, manifest } = PACKAGES.get(name);
  for (const path of ['README.md', ...manifest.files]) {
    cpSync(join(root, folder, path), join(dir, path), { recursive: true });
  }
  cpSync(join(root, 'LICENSE'), join(dir, 'LICENSE'));
  writeFileSync(join(dir, 'package.json'), `${JSON.stringify(manifestOf(name, staging), undefined, 2)}\n`);
  for (const page of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
    if (page.endsWith('.md')) rewriteLinks(dir, page.replaceAll('\\', '/'), folder, staging);
  }
}

/**
 * pnpm and yarn look up an archive's dependencies in the registry, even if the project has installed them from other
 * archives. Anyone could own those names there. Bundled copies would give two components two `IoError` classes. So an
 * archive names our packages only in `peerDependenciesMeta`, which links those of the project and fetches nothing. With
 * `peerDependencies` too, npm would look up a missing one.
 * @type {(name: string, staging: Staging) => object}
 */
function manifestOf(name, { target, repository }) {
  const { folder, manifest: source } = PACKAGES.get(name);
  const manifest = structuredClone(source);
  for (const field of ['scripts', 'devDependencies', 'packageManager']) delete manifest[field];
  for (const each of ownDependenciesOf(name)) {
    if (target === 'registry') manifest.dependencies[each] = PACKAGES.get(each).manifest.version;
    else {
      delete manifest.dependencies[each];
      manifest.peerDependenciesMeta = { ...manifest.peerDependenciesMeta, [each]: { optional: true } };
    }
  }
  if (repository !== undefined) {
    manifest.repository = {
      type: 'git',
      url: `git+${repository.url}.git`,
      ...(folder !== '.' && { directory: folder }),
    };
  }
  return manifest;
}

/**
 * A link to a file that the package lacks leads to the repository. Without its address, the link becomes text.
 * @type {(dir: string, page: string, folder: string, staging: Staging) => void}
 */
function rewriteLinks(dir, page, folder, { repository }) {
  const text = readFileSync(join(dir, page), 'utf8').replace(LINK, (all, image, label, link, anchor = '') => {
    if (link === undefined) return all;
    const inPackage = posix.join(posix.dirname(page), link);
    if (!inPackage.startsWith('..') && existsSync(join(dir, inPackage))) return all;
    const path = posix.join(folder, inPackage);
    if (repository !== undefined) {
      return `${image}[${label}](${repository.url}/${image ? 'raw' : 'blob'}/${repository.commit}/${path}${anchor})`;
    }
    // The package's type declarations describe its exports.
    if (inPackage.startsWith('src/') || PACKAGES.has(label.replaceAll('`', ''))) return label;
    return `${label} (${path.startsWith(label) ? '' : `\`${path}\` `}in the NoriKV repository)`;
  });
  writeFileSync(join(dir, page), text);
}
