// The step of check.mjs that fails if the working tree lacks a public name of any release.
//
// It reads text from the git history, and builds nothing. Exports come from the sources. Commands, routes and metrics
// come from docs/cli.md, openapi.json and docs/metrics.md, which other checks compare with the running code. The first
// releases lack some of those files, so their sources stand in.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, posix } from 'node:path';
import { missingHistory, RELEASES } from './releases.mjs';

/** @typedef {ReadonlyMap<string, string>} Tree the text of each relevant file, by its path */

const SERVER = 'packages/norikv-server/src';
const PYTHON = 'clients/python/src/norikv/__init__.py';
const RELEVANT = /^(packages\/[^/]+\/)?package\.json$|^packages\/[^/]+\/src\/|^docs\/(cli|(operations\/)?metrics)\.md$/;
/** Released names that were removed on purpose. A changelog has the upgrade step of each. */
const REMOVED = ['export NoriWarning of the Python client'];
const isRelevant = (path) => RELEVANT.test(path) || path === PYTHON;

const git = (root, args, input) => execFileSync('git', args, { cwd: root, input, maxBuffer: 2 ** 28 });

/** @type {(root: string, commit: string) => Tree} */
export function releasedTree(root, commit) {
  const listed = String(git(root, ['ls-tree', '-r', '-z', commit])).matchAll(/blob (\w+)\t([^\0]+)/g);
  const files = [...listed].filter(([, , path]) => isRelevant(path));
  const blobs = git(root, ['cat-file', '--batch'], files.map(([, id]) => id).join('\n'));
  const tree = new Map();
  let at = 0;
  for (const [, , path] of files) {
    const start = blobs.indexOf('\n', at) + 1;
    const end = start + Number(blobs.toString('utf8', at, start).split(' ')[2]);
    tree.set(path, blobs.toString('utf8', start, end));
    at = end + 1;
  }
  return tree;
}

/** @type {(root: string) => Tree} */
export function workingTree(root) {
  const paths = String(git(root, ['ls-files', '-z', '--cached', '--others', '--exclude-standard'])).split('\0');
  const present = paths.filter((path) => isRelevant(path) && existsSync(join(root, path)));
  return new Map(present.map((path) => [path, readFileSync(join(root, path), 'utf8').replaceAll('\r\n', '\n')]));
}

/** The first group of each match. */
const all = (text = '', pattern) => Array.from(text.matchAll(pattern), ([, found]) => found);
const below = (tree, prefix) => [...tree].filter(([path]) => path.startsWith(prefix));

/** By source text, which many releases share. */
const parsed = new Map();

/**
 * What a module declares, imports and exports. A binding is `{ name, from, isType }`: a name of the module `from`, or
 * without that one of this module. `*` stands for all names.
 */
function parse(text) {
  const ts = createRequire(import.meta.url)('typescript');
  const module = { values: new Set(), imports: new Map(), exports: [] };
  for (const node of ts.createSourceFile('module.ts', text, ts.ScriptTarget.Latest).statements) {
    const from = node.moduleSpecifier?.text;
    const clause = node.exportClause ?? node.importClause?.namedBindings;
    const isType = node.isTypeOnly || node.importClause?.isTypeOnly;
    const bindings = (clause?.elements ?? []).map((each) => [
      each.name.text,
      { name: (each.propertyName ?? each.name).text, from, isType: isType || each.isTypeOnly },
    ]);
    if (ts.isImportDeclaration(node)) for (const binding of bindings) module.imports.set(...binding);
    else if (ts.isExportDeclaration(node)) module.exports.push(...(clause ? bindings : [['*', { from, isType }]]));
    else if (ts.isExportAssignment(node)) {
      module.values.add('default');
      module.exports.push(['default', { name: 'default' }]);
    }
    const declared = node.declarationList?.declarations.flatMap((each) => each.name.elements ?? each) ?? [node];
    const has = (kind) => node.modifiers?.some((modifier) => modifier.kind === kind);
    const namespace = ts.isExportDeclaration(node) && clause?.name ? [clause] : undefined;
    for (const name of (namespace ?? declared).flatMap((each) => each.name?.text ?? [])) {
      if (!ts.isInterfaceDeclaration(node) && !ts.isTypeAliasDeclaration(node) && !isType) module.values.add(name);
      if (!namespace && !has(ts.SyntaxKind.ExportKeyword)) continue;
      module.exports.push([has(ts.SyntaxKind.DefaultKeyword) ? 'default' : name, { name }]);
    }
  }
  return module;
}

/** @type {(tree: Tree, path: string) => Map<string, () => boolean>} For each export, whether it is a value. */
function exportsOf(tree, path) {
  const text = tree.get(path) ?? '';
  if (!parsed.has(text)) parsed.set(text, parse(text));
  const { values, imports, exports } = parsed.get(text);
  const resolve = (from) => {
    if (from.startsWith('.')) return posix.join(posix.dirname(path), from).replace(/\.js$/, '.ts');
    const [, name, entry = 'index'] = /^([^/]+)(?:\/(.+))?$/.exec(from);
    return `packages/${name}/src/${entry}.ts`;
  };
  const isValue = ({ name, from, isType }) => {
    if (isType) return false;
    if (from === undefined) return values.has(name) || (imports.has(name) && isValue(imports.get(name)));
    // A module outside the tree is a third party's.
    return exportsOf(tree, resolve(from)).get(name)?.() ?? !tree.has(resolve(from));
  };
  const starred = exports.flatMap(([name, { from, isType }]) =>
    name === '*' ? [...exportsOf(tree, resolve(from))].map(([each, is]) => [each, () => !isType && is()]) : [],
  );
  const named = exports.flatMap(([name, binding]) => (name === '*' ? [] : [[name, () => isValue(binding)]]));
  return new Map([...starred, ...named]);
}

function* packageNames(tree) {
  for (const [path, text] of tree) {
    if (!/^(packages\/[^/]+\/)?package\.json$/.test(path)) continue;
    const manifest = JSON.parse(text);
    if (manifest.private === true) continue;
    for (const program of Object.keys(manifest.bin ?? {})) yield `program ${program} of ${manifest.name}`;
    for (const subpath of Object.keys(manifest.exports ?? {})) {
      const entry = posix.join(manifest.name, subpath);
      yield `entry point ${entry}`;
      // The root package has no sources: it bundles the entry points of the others.
      const source = posix.join(posix.dirname(path), 'src', `${subpath.slice(2) || 'index'}.ts`);
      for (const [name, isValue] of exportsOf(tree, source)) {
        yield `export ${name} of ${entry}`;
        if (isValue()) yield `value ${name} of ${entry}`;
      }
    }
  }
  const python = /^__all__ = \[[^\]]*/m.exec(tree.get(PYTHON) ?? '')?.[0];
  for (const name of all(python, /"(\w+)"/g)) yield `export ${name} of the Python client`;
}

/** Each command with the texts that declare its options. Those of the command '' belong to several. */
function commandsOf(tree) {
  if (tree.has('docs/cli.md')) {
    return tree
      .get('docs/cli.md')
      .split('\n## ')
      .map((section) => [/^norikv .*/.exec(section)?.[0] ?? '', all(section, /^\| (`-.*?) \| /gm)]);
  }
  const NESTED = { config: '', print: 'norikv config print', debug: '', bundle: 'norikv debug bundle', norikv: '' };
  return below(tree, `${SERVER}/cli/`)
    .flatMap(([, text]) => text.split(/(?=new Command\()/))
    .map((part) => {
      const [name = 'norikv'] = all(part, /^new Command\('(\w+)'/g);
      return [NESTED[name] ?? `norikv ${name}`, all(part, /[oO]ption\(\s*'(-[^']*)'/g)];
    });
}

function* commandNames(tree) {
  for (const [command, options] of commandsOf(tree)) {
    if (command !== '') yield `command ${command}`;
    for (const flag of options.flatMap((text) => all(text, /(?:^|, )`?(--?[\w-]+)/g))) {
      yield `flag ${flag}`;
      if (command !== '') yield `flag ${flag} of ${command}`;
    }
  }
  for (const [path, text] of below(tree, 'packages/nori-lsm/src/cli/')) {
    const [commands = ''] = all(text, /^const COMMANDS.* = \{([^}]*)/gm);
    for (const name of all(commands, /(?:^|,)\s*(\w+)/g)) yield `command nori-lsm ${name}`;
    const command = posix.basename(path, '.ts');
    for (const flag of all(text, /([\w-]+)'?: \{ type: '(?:string|boolean)'/g)) {
      yield `flag --${flag} of nori-lsm${command === 'command' ? '' : ` ${command}`}`;
    }
  }
  for (const [, text] of below(tree, `${SERVER}/config/`)) {
    for (const key of all(text, /^ +key: '([\w-]+)',$/gm)) yield `setting ${key}`;
  }
}

function* routeNames(tree) {
  const openapi = tree.get(`${SERVER}/adapters/http/openapi.json`);
  if (openapi === undefined) {
    for (const path of all(tree.get(`${SERVER}/adapters/http/http-port.ts`), /'(\/[a-z][a-z/]*)'/g)) {
      yield `route GET ${path.replace(/\/$/, '/{}')}`;
    }
    return;
  }
  const { paths, components } = JSON.parse(openapi);
  for (const [path, { parameters: shared = [], ...methods }] of Object.entries(paths)) {
    for (const [method, { parameters = [] }] of Object.entries(methods)) {
      const route = `${method.toUpperCase()} ${path.replace(/\{\w+\}/g, '{}')}`;
      yield `route ${route}`;
      for (const each of [...shared, ...parameters]) {
        const parameter = each.$ref ? components.parameters[posix.basename(each.$ref)] : each;
        if (parameter.in !== 'path') yield `parameter ${parameter.name} of ${route}`;
      }
    }
  }
}

/** A node serves a metric under the name that its code registers, and with the prefix `norikv_`. */
function* metricNames(tree) {
  const metric = (name) => `metric ${name.replace(/^(norikv|kv|nori)_/, '')}`;
  for (const [path, text] of below(tree, 'packages/')) {
    if (path.startsWith('packages/nori-testkit/')) continue;
    yield* all(text, /\.(?:counter|gauge|histogram)\(\s*'(\w+)'/g).map(metric);
  }
  const reference = tree.get('docs/metrics.md');
  for (const [row, name] of (reference ?? tree.get('docs/operations/metrics.md')).matchAll(/^\| `([a-z]+_\w+)`.*/gm)) {
    yield metric(name);
    const labels = reference === undefined ? '' : row.split('|').at(-2);
    for (const label of all(labels, /`(\w+)`/g)) yield `label ${label} of ${metric(name)}`;
  }
}

/** @type {(tree: Tree) => Set<string>} Each public name as a phrase, such as `flag --ttl of norikv put`. */
export const publicNames = (tree) =>
  new Set([packageNames, commandNames, routeNames, metricNames].flatMap((names) => [...names(tree)]));

/** @type {(tree: Tree, released: ReadonlyMap<string, Set<string>>) => string[]} A line for each lost name. */
export function losses(tree, released) {
  const present = new Set([...publicNames(tree), ...REMOVED]);
  const lost = new Set([...released.values()].flatMap((names) => [...names].filter((name) => !present.has(name))));
  const commitsWith = (name) => [...released].flatMap(([commit, names]) => (names.has(name) ? commit : []));
  return [...lost].map((name) => `${name}, released in ${commitsWith(name).join(', ')}`);
}

/** @type {(root: string) => Map<string, Set<string>>} By commit. */
export const releasedNames = (root) =>
  new Map(RELEASES.map(({ commit }) => [commit, publicNames(releasedTree(root, commit))]));

/** @type {(context: { root: string }) => import('./check-languages.mjs').Step} */
export function surfaceStep({ root }) {
  const compare = async () => {
    const lines = losses(workingTree(root), releasedNames(root));
    const output = `These names are missing. Restore them; a renamed one needs an alias.\n${lines.join('\n')}\n`;
    return lines.length === 0 ? { code: 0, output: '' } : { code: 1, output };
  };
  return ['API compatibility', missingHistory(root) ?? compare];
}
