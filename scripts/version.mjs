// Copies the version that changesets gave the published packages to all others and the root. See docs/release.md.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '..');
const folders = [...readdirSync(join(root, 'packages')).map((name) => join('packages', name)), 'tools', '.'];
const files = folders.map((folder) => join(root, folder, 'package.json'));
const read = (file) => JSON.parse(readFileSync(file, 'utf8'));
const { version } = read(join(root, 'packages/norikv-server/package.json'));
for (const file of files) writeFileSync(file, `${JSON.stringify({ ...read(file), version }, undefined, 2)}\n`);
console.log(version);
