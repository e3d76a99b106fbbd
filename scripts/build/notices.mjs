// The licenses of the libraries that a build has bundled, which must accompany their code.
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** @type {(folder: string) => string} */
function noticeOf(folder) {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const own = readdirSync(folder).filter((file) => /^(licen[cs]e|notice)/i.test(file));
  // Some packages only name their licenses.
  const files =
    own.length > 0
      ? own.map((file) => join(folder, file))
      : license
          .replace(/[()]/g, '')
          .split(' AND ')
          .map((id) => new URL(`licenses/${id}.txt`, import.meta.url));
  return `${name} ${version}\n\n${files.map((file) => `${readFileSync(file, 'utf8').trimEnd()}\n`).join('\n')}`;
}

/**
 * @param {readonly import('esbuild').Metafile[]} metafiles
 * @param {string} workingDir where their paths start
 * @returns {string} empty if the builds contain no library
 */
export function noticesOf(metafiles, workingDir) {
  const folders = metafiles
    .flatMap(({ outputs }) => Object.values(outputs))
    .flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .flatMap(([path]) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  return [...new Set(folders)]
    .map((folder) => noticeOf(resolve(workingDir, folder)))
    .sort()
    .join(`\n${'='.repeat(80)}\n\n`);
}
