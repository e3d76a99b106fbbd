// The published packages, and their dependencies on each other.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

/** @typedef {{ folder: string, manifest: Record<string, any> }} Package `folder` is relative to the root */

/** @type {ReadonlyMap<string, Package>} by name */
export const PACKAGES = new Map(
  ['.', ...readdirSync(join(root, 'packages')).map((name) => `packages/${name}`)]
    .filter((folder) => existsSync(join(root, folder, 'package.json')))
    .map((folder) => ({ folder, manifest: JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8')) }))
    .filter(({ manifest }) => manifest.private !== true)
    .map((each) => [each.manifest.name, each]),
);

/** @type {(name: string) => string[]} */
export const ownDependenciesOf = (name) =>
  Object.keys(PACKAGES.get(name).manifest.dependencies ?? {}).filter((each) => PACKAGES.has(each));

/** @type {(names: readonly string[]) => string[]} The packages with all of ours that they need, dependencies first. */
export const withDependencies = (names) => [
  ...new Set(names.flatMap((name) => [...withDependencies(ownDependenciesOf(name)), name])),
];
