// Makes dist/ of the package `norikv` from the built components: the server's files, and a folder for each other
// component. Only the imports between the components differ, which become relative paths.
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { PACKAGES, root } from '../release/packages.mjs';

export const COMPONENTS = [...PACKAGES.keys()].filter((name) => name !== 'norikv');
const IMPORT = /((?:from|import|require)\s*\(?\s*)(['"])(nori(?:kv)?-[a-z]+)(?:\/([a-z-]+))?\2/g;

/** @type {(component: string) => string} */
const folderOf = (component) => (component === 'norikv-server' ? '.' : component);

/**
 * The entry points of `norikv`. `file` is the path in dist/, without its extension.
 * @returns {{ component: string, subpath: string, file: string, source: string }[]}
 */
export function entriesOfNorikv() {
  return COMPONENTS.flatMap((component) => {
    const { folder, manifest } = PACKAGES.get(component);
    const short = component.replace(/^nori(kv)?-/, '');
    return Object.keys(manifest.exports)
      .filter((subpath) => !subpath.endsWith('.json'))
      .map((subpath) => {
        const name = subpath.slice(2) || 'index';
        // As in `norikv`, `norikv/web` and `norikv/testing`.
        const isAtTop = short === 'client' || (short === 'server' && subpath !== '.');
        return {
          component,
          subpath: isAtTop ? subpath : `./${short}${subpath.slice(1)}`,
          file: posix.join(folderOf(component), name),
          source: join(root, folder, 'src', `${name}.ts`),
        };
      });
  });
}

/** @type {(text: string, file: string) => string} `file` is the module's path in dist/. */
function withRelativeImports(text, file) {
  const extension = /\.c[jt]s$/.test(file) ? 'cjs' : 'js';
  return text.replace(IMPORT, (all, keyword, quote, component, name = 'index', at) => {
    const isInComment = /^\s*(\/\/|\/?\*)/.test(text.slice(text.lastIndexOf('\n', at) + 1, at));
    if (isInComment || !COMPONENTS.includes(component)) return all;
    const path = posix.relative(
      `/${posix.dirname(file)}`,
      posix.join('/', folderOf(component), `${name}.${extension}`),
    );
    return `${keyword}${quote}${path.startsWith('.') ? path : `./${path}`}${quote}`;
  });
}

/** @type {(dir: string) => string[]} */
export const filesBelow = (dir) =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(dir, name)).isFile())
    .map((name) => name.replaceAll('\\', '/'));

/** Writes only the files that have changed, so that programs can keep running from dist/. */
export function assemble() {
  const dist = join(root, 'dist');
  mkdirSync(dist, { recursive: true });
  const present = new Set(filesBelow(dist));
  /** @type {(source: string, file: string) => void} */
  const copy = (source, file) => {
    const text = readFileSync(source, 'utf8');
    const content = /\.c?[jt]s$/.test(file) ? withRelativeImports(text, file) : text;
    const target = join(dist, file);
    if (present.delete(file) && readFileSync(target, 'utf8') === content) return;
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, content, { mode: statSync(source).mode });
  };
  for (const component of COMPONENTS) {
    const built = join(root, PACKAGES.get(component).folder, 'dist');
    for (const name of filesBelow(built)) copy(join(built, name), posix.join(folderOf(component), name));
  }
  const protocol = join(root, PACKAGES.get('norikv-protocol').folder);
  for (const name of filesBelow(join(protocol, 'proto'))) copy(join(protocol, 'proto', name), `proto/${name}`);
  copy(join(protocol, 'vectors.json'), 'vectors.json');
  for (const file of present) rmSync(join(dist, file));
}
