// Builds dist/ of the package `norikv`, which bundles all public packages under their short names. npm runs this as
// `prepublish` when NoriKV is installed from git. Only the root's dependencies exist then, so it uses neither pnpm nor
// turbo.
//
//   node scripts/bundle.mjs [--force]     does nothing if dist/ is newer than its sources, unless forced
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { buildDashboard } from '../packages/norikv-server/dashboard/build.mjs';
import { writeCommonJs } from './commonjs.mjs';

const root = resolve(import.meta.dirname, '..');
const packages = join(root, 'packages');
const dist = join(root, 'dist');
const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'));

/** The entry points of `norikv` as `{ subpath, file, source }`; `file` is the name in dist/ without its extension. */
export function entriesOfBundle() {
  return readdirSync(packages).flatMap((folder) => {
    const manifest = readJson(join(packages, folder, 'package.json'));
    if (manifest.private === true) return [];
    const short = folder.replace(/^nori(kv)?-/, '');
    return Object.keys(manifest.exports)
      .filter((subpath) => !subpath.endsWith('.json'))
      .map((subpath) => {
        const name = subpath.slice(2);
        const source = join(packages, folder, 'src', `${name || 'index'}.ts`);
        // The client is the package's main entry.
        if (folder === 'norikv-client') return { subpath, file: name || 'index', source };
        // The test cluster is `norikv/testing`, not a subpath of the server.
        if (name === 'testing') return { subpath, file: name, source };
        // dist/ is flat. A worker script keeps its name, because the code that starts it looks for it in its own
        // folder.
        const file = name === 'lsm-worker' ? name : [short, name].filter(Boolean).join('-');
        return { subpath: ['.', short, name].filter(Boolean).join('/'), file, source };
      });
  });
}

/** The latest modification time below these paths. */
function newest(...paths) {
  return Math.max(
    ...paths.map((path) => {
      if (!existsSync(path)) return 0;
      const stat = statSync(path);
      if (!stat.isDirectory()) return stat.mtimeMs;
      return newest(...readdirSync(path).map((name) => join(path, name)), '');
    }),
  );
}

async function bundleCode(entries) {
  const programs = {
    cli: 'norikv-server/src/cli/main.ts',
    norikv: 'norikv-server/src/cli/launch.ts',
    'lock-watchdog': 'norikv-server/src/cli/lock/watchdog-main.ts',
    'nori-lsm': 'nori-lsm/src/cli/main.ts',
  };
  // The test cluster's worker scripts keep their names too.
  const threads = {
    'test-node': 'norikv-server/src/testing/node-thread.ts',
    'test-certificates': 'norikv-server/src/testing/certificates-thread.ts',
  };
  const manifest = readJson(join(root, 'package.json'));
  await build({
    entryPoints: Object.fromEntries([
      ...entries.map(({ file, source }) => [file, source]),
      ...Object.entries({ ...programs, ...threads }).map(([file, source]) => [file, join(packages, source)]),
    ]),
    outdir: dist,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    bundle: true,
    splitting: true,
    treeShaking: true,
    define: { 'globalThis.NORI_CHECKS': 'false' },
    chunkNames: 'chunk-[hash]',
    tsconfig: join(root, 'tsconfig.json'),
    external: Object.keys(manifest.dependencies),
  });
  await writeCommonJs(
    dist,
    entries.map(({ file }) => file),
    { sourcemap: false, threads: Object.keys(threads) },
  );
}

/**
 * Emits declarations once, as CommonJS, so that a class is one type however it is loaded. Only the protocol is declared
 * for both module systems, because it exports types of a dependency that is.
 */
async function declare(entries) {
  const { default: ts } = await import('typescript');
  const config = ts.parseJsonConfigFileContent(
    { ...readJson(join(root, 'tsconfig.json')), include: [], files: entries.map(({ source }) => source) },
    ts.sys,
    root,
    {
      noEmit: false,
      emitDeclarationOnly: true,
      declaration: true,
      sourceMap: false,
      noCheck: true,
      rootDir: packages,
      outDir: join(dist, 'types'),
    },
  );
  const program = ts.createProgram(config.fileNames, config.options);
  const declared = new Map();
  const { diagnostics } = program.emit(undefined, (file, text) =>
    declared.set(relative(dist, file).replaceAll('\\', '/'), text),
  );
  if (diagnostics.length > 0) throw new Error(ts.formatDiagnostics(diagnostics, ts.createCompilerHost(config.options)));

  /** The declaration file of a module specifier; undefined for a third-party package. */
  const find = (from, name) => {
    if (name.startsWith('.')) return join(dirname(from), name).replaceAll('\\', '/').replace(/\.js$/, '.d.ts');
    const [, folder, subpath = 'index'] = /^(nori[a-z-]*)(?:\/(.+))?$/.exec(name) ?? [];
    return folder === undefined ? undefined : `types/${folder}/src/${subpath}.d.ts`;
  };
  const written = new Set();
  const write = (file) => {
    if (written.has(file)) return;
    written.add(file);
    const text = declared.get(file);
    if (text === undefined) throw new Error(`${file} is imported and not declared`);
    const mended = text.replace(/((?:from|import)\s*\(?\s*)(['"])([^'"]+)\2/g, (all, before, _, name) => {
      const target = find(file, name);
      if (target === undefined) return all;
      write(target);
      const path = relative(dirname(file), target)
        .replaceAll('\\', '/')
        .replace(/\.d\.ts$/, '.js');
      return `${before}'${path.startsWith('.') ? path : `./${path}`}'`;
    });
    mkdirSync(dirname(join(dist, file)), { recursive: true });
    writeFileSync(join(dist, file), mended);
  };
  for (const { file, source } of entries) {
    const target = `types/${relative(packages, source).replaceAll('\\', '/').replace(/\.ts$/, '.d.ts')}`;
    write(target);
    const from = `./${target.replace(/\.d\.ts$/, '.js')}`;
    const forModules = file === 'protocol' ? from.replace('/types/', '/module-types/') : from;
    writeFileSync(join(dist, `${file}.d.cts`), `export * from '${from}';\n`);
    writeFileSync(join(dist, `${file}.d.ts`), `export * from '${forModules}';\n`);
  }
  writeFileSync(join(dist, 'types/package.json'), '{ "type": "commonjs" }\n');
  cpSync(join(dist, 'types/norikv-protocol'), join(dist, 'module-types/norikv-protocol'), { recursive: true });
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const sources = readdirSync(packages).flatMap((name) =>
    ['src', 'dashboard', 'package.json'].map((part) => join(packages, name, part)),
  );
  const made = join(dist, 'types/package.json');
  const isNew =
    existsSync(made) && statSync(made).mtimeMs > newest(...sources, join(root, 'scripts'), join(root, 'package.json'));
  if (!isNew || process.argv.includes('--force')) {
    rmSync(dist, { recursive: true, force: true });
    const entries = entriesOfBundle();
    await bundleCode(entries);
    await buildDashboard(dist);
    for (const name of ['proto', 'vectors.json'])
      cpSync(join(packages, 'norikv-protocol', name), join(dist, name), { recursive: true });
    // Written last: its presence marks a complete build.
    await declare(entries);
  }
}
