// Copies the version that changesets gave the published packages to all others, the root, the SDKs, the deployment
// files, the examples and the manual. See docs/release.md.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '../..');

/** @type {[path: RegExp, textBeforeVersion: RegExp][]} */
const PLACES = [
  [/^((packages\/[\w-]+|tools)\/)?package\.json$/, /^ {2}"version": "/],
  [/^examples\/[\w-]+\/package\.json$/, /"nori[\w-]+": "\^/],
  [/^(clients\/java\/pom\.xml|docs\/sdks\/java\.md)$/, /^ {2}<version>|norikv-client:/],
  [/^clients\/python\/src\/norikv\/__init__\.py$/, /^__version__ = "/],
  [/^(deploy\/kubernetes\/.*\.yaml|docs\/.*\.md|.*README\.md)$/, /newTag: |norikv[-:]|clients\/go\/v/],
];

/** @type {(file: string) => string} */
const read = (file) => readFileSync(join(root, file), 'utf8');

/** @type {(files: string[]) => { file: string, text: string }[]} Those that name another version, corrected. */
export const outdatedFiles = (files) => {
  const { version } = JSON.parse(read('packages/norikv-server/package.json'));
  return files.flatMap((file) => {
    const prefixes = PLACES.filter(([path]) => path.test(file)).map(([, prefix]) => prefix.source);
    if (prefixes.length === 0) return [];
    const text = read(file).replace(new RegExp(`(?<=${prefixes.join('|')})\\d+\\.\\d+\\.\\d+`, 'gm'), version);
    return text === read(file) ? [] : [{ file, text }];
  });
};

if (process.argv[1] === import.meta.filename) {
  const files = execFileSync('git', ['ls-files', '-z'], { cwd: root, encoding: 'utf8' }).split('\0');
  for (const { file, text } of outdatedFiles(files)) {
    writeFileSync(join(root, file), text);
    console.log(file);
  }
}
