// The allowed imports between packages, between the server's layers, and between the folders of its core.
// import-directions.static.test.ts applies these rules to every source file, and forbids import cycles.
import { posix } from 'node:path';
import ts from 'typescript';

const EVERYTHING_PUBLISHED = [
  'nori-observe',
  'nori-io',
  'nori-wal',
  'nori-sstable',
  'nori-lsm',
  'nori-raft',
  'nori-swim',
  'norikv-protocol',
  'norikv-server',
] as const;

/** What the sources of a package may import of the packages of this repository. */
const PACKAGE_IMPORTS: Readonly<Record<string, readonly string[]>> = {
  'nori-observe': [],
  'nori-io': ['nori-observe'],
  'nori-wal': ['nori-io', 'nori-observe'],
  'nori-sstable': ['nori-io', 'nori-observe'],
  'nori-lsm': ['nori-wal', 'nori-sstable', 'nori-io', 'nori-observe'],
  'nori-raft': ['nori-observe'],
  'nori-swim': ['nori-observe'],
  'nori-testkit': ['nori-observe'],
  'norikv-protocol': [],
  'norikv-client': ['norikv-protocol', 'nori-observe'],
  'norikv-server': EVERYTHING_PUBLISHED,
};

/** Files that may import more than the rest of their package. */
const FILE_IMPORTS: readonly { readonly path: RegExp; readonly adds: readonly string[] }[] = [
  { path: /^packages\/nori-raft\/src\/(wal-storage|node)(\.ts$|\/)/, adds: ['nori-wal', 'nori-io'] },
  { path: /^packages\/norikv-server\/src\/(cli|embedded|testing)\//, adds: ['norikv-client'] },
  // The build inlines this private package.
  { path: /^packages\/norikv-server\/src\/testing\//, adds: ['nori-testkit'] },
];

interface Layer {
  /** Other layers of the server. */
  readonly layers: readonly string[];
  /** Packages of this repository; `any` is what {@link PACKAGE_IMPORTS} allows. */
  readonly packages: readonly string[] | 'any';
  /** Whether Node's modules and third-party packages may be imported. */
  readonly external: boolean;
}

/** The layers of the server, by the first folder (or file) below src. */
const SERVER_LAYERS: Readonly<Record<string, Layer>> = {
  // Data types, codecs and rules, without I/O.
  domain: { layers: [], packages: ['norikv-protocol'], external: false },
  // Interfaces between core and adapters.
  ports: { layers: ['domain'], packages: [], external: false },
  // The node's logic, which performs I/O only through ports.
  core: { layers: ['domain', 'ports'], packages: ['norikv-protocol', 'nori-io', 'nori-observe'], external: false },
  // Settings and their sources.
  config: { layers: ['domain'], packages: ['norikv-protocol'], external: true },
  // Network, disk, process and library bindings.
  adapters: { layers: ['domain', 'ports', 'core', 'config'], packages: 'any', external: true },
  // The composition root.
  wiring: { layers: ['domain', 'ports', 'core', 'config', 'adapters'], packages: 'any', external: true },
  'node.ts': { layers: ['domain', 'ports', 'core', 'config', 'adapters', 'wiring'], packages: 'any', external: true },
  'index.ts': { layers: ['domain', 'ports', 'core', 'config', 'adapters', 'node.ts'], packages: 'any', external: true },
  // A node and its clients in one process.
  embedded: { layers: ['domain', 'ports', 'core', 'config', 'adapters', 'wiring'], packages: 'any', external: true },
  'embedded.ts': { layers: ['domain', 'embedded'], packages: [], external: false },
  // The public test cluster.
  testing: { layers: ['domain', 'ports', 'adapters', 'config', 'node.ts'], packages: 'any', external: true },
  'testing.ts': { layers: ['testing'], packages: [], external: false },
  // What the backup commands do outside a node: the repository, taking backups, restoring, import and export.
  backup: { layers: ['domain', 'ports', 'core', 'config', 'adapters'], packages: 'any', external: true },
  // Runs the workers of a node, with its clock, processes and sockets injected.
  supervisor: { layers: ['domain', 'ports', 'core', 'config', 'adapters'], packages: ['nori-io'], external: false },
  cli: {
    layers: ['domain', 'ports', 'core', 'config', 'adapters', 'backup', 'supervisor', 'node.ts', 'index.ts'],
    packages: 'any',
    external: true,
  },
};

/** The folders of the server's core, lowest first. Each may import only those before it. */
export const CORE_FOLDERS: readonly string[] = [
  // Shared parts.
  'time',
  'requests',
  'admission',
  // The cluster.
  'leaders',
  'meta',
  'cluster',
  'users',
  'placement',
  'monitoring',
  'activity',
  // A node's replicas.
  'contention',
  'state-machine',
  'proposals',
  'expiry',
  'changes',
  'store',
  // Operations on keys.
  'scan',
  'locks',
  'forwarding',
  'txn',
  'transact',
  'watch',
  'cut',
  'snapshots',
  'range-delete',
  // Maintenance.
  'backup',
  'integrity',
  'compaction',
  'split',
  // The entrance of requests.
  'service',
  'access',
  // It observes all the others.
  'health',
];

/** What follows core/ in a path. Undefined outside the server's core. */
const coreFolderOf = (path: string) => /^packages\/norikv-server\/src\/core\/([^/]+)/.exec(path)?.[1];

const OURS = /^nori(kv)?-[a-z-]+$/;

/** What a module imports, statically, dynamically or to re-export, types included. */
export function importsOf(text: string): string[] {
  return ts.preProcessFile(text, true, true).importedFiles.map(({ fileName }) => fileName);
}

/**
 * What is wrong with the imports of one file, a sentence each.
 * @param path of the file, relative to the root of the repository
 */
export function violations(path: string, imports: readonly string[]): string[] {
  const [, name = '', , ...below] = path.split('/');
  const layerName = name === 'norikv-server' ? (below[0] ?? '') : undefined;
  const layer = layerName === undefined ? undefined : SERVER_LAYERS[layerName];
  if (layerName !== undefined && layer === undefined) return [`${path} is in no layer of the server`];
  const folder = coreFolderOf(path);
  if (folder !== undefined && !CORE_FOLDERS.includes(folder)) return [`${path} is in no folder of CORE_FOLDERS`];
  const allowed = PACKAGE_IMPORTS[name];
  if (allowed === undefined) return [`${path} is in a package that has no import rule`];

  return imports.flatMap((specifier) => {
    const wrong = specifier.startsWith('.')
      ? relativeViolation(path, specifier, layerName, layer)
      : packageViolation(path, specifier, name, allowed, layerName, layer);
    return wrong === undefined ? [] : [`${path} imports ${specifier}: ${wrong}`];
  });
}

function relativeViolation(path: string, specifier: string, from: string | undefined, layer: Layer | undefined) {
  const [, name] = path.split('/');
  const target = posix.join(posix.dirname(path), specifier);
  if (target === `packages/${name}/package.json`) return undefined;
  if (!target.startsWith(`packages/${name}/src/`)) return `outside of the sources of ${name}`;
  if (layer === undefined) return undefined;
  const to = target.split('/')[3]?.replace(/\.js$/, '.ts') ?? '';
  if (to === from) return coreViolation(coreFolderOf(path), coreFolderOf(target));
  return layer.layers.includes(to) ? undefined : `${from} may not import ${to}`;
}

function coreViolation(from: string | undefined, to: string | undefined) {
  if (from === undefined || to === undefined) return undefined;
  return CORE_FOLDERS.indexOf(to) <= CORE_FOLDERS.indexOf(from) ? undefined : `core/${from} may not import core/${to}`;
}

function packageViolation(
  path: string,
  specifier: string,
  name: string,
  allowed: readonly string[],
  from: string | undefined,
  layer: Layer | undefined,
) {
  const imported = specifier.startsWith('@') ? specifier : (specifier.split('/')[0] ?? '');
  if (!OURS.test(imported)) {
    return layer === undefined || layer.external ? undefined : `${from} may not import what is not ours`;
  }
  if (imported === name) return 'a package imports its own files by path';
  const added = FILE_IMPORTS.filter((rule) => rule.path.test(path)).flatMap((rule) => rule.adds);
  if (![...allowed, ...added].includes(imported)) return `${name} may not import ${imported} here`;
  // Builds remove or inline these modules, so every layer may have them.
  if (/^nori-observe\/(invariants|json|option-names)$/.test(specifier)) return undefined;
  if (layer !== undefined && layer.packages !== 'any' && !layer.packages.includes(imported)) {
    return `${from} may not import ${imported}`;
  }
  return undefined;
}

/** Describes each import cycle, type imports included. */
export function cycles(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const found: string[] = [];
  const done = new Set<string>();
  const way: string[] = [];
  const walk = (path: string): void => {
    const at = way.indexOf(path);
    if (at !== -1) found.push([...way.slice(at), path].join(' → '));
    if (at !== -1 || done.has(path)) return;
    way.push(path);
    for (const specifier of imports.get(path) ?? []) {
      if (specifier.startsWith('.')) walk(posix.join(posix.dirname(path), specifier).replace(/\.js$/, '.ts'));
    }
    way.pop();
    done.add(path);
  };
  for (const path of imports.keys()) walk(path);
  return found;
}
