// Builds dist/ of the package `norikv`, which bundles all public packages under their short names. npm runs this as
// `prepublish` when NoriKV is installed from git. Only the root's dependencies exist then, so it uses neither pnpm nor
// turbo.
//
//   node scripts/build/bundle.mjs                    builds what dist/ lacks for the present sources
//   node scripts/build/bundle.mjs --runtime-only     … except CommonJS copies and declarations, which a node does not need
//   node scripts/build/bundle.mjs --force            builds everything again
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const root = resolve(import.meta.dirname, '../..');
const packages = join(root, 'packages');
const dist = join(root, 'dist');
const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'));
/** @type {() => string[]} */
const packageFolders = () => readdirSync(packages).filter((name) => existsSync(join(packages, name, 'package.json')));

const PROTOCOL_FILES = ['proto', 'vectors.json'];

/** The entry points of `norikv` as `{ subpath, file, source }`; `file` is the name in dist/ without its extension. */
export function entriesOfBundle() {
  return packageFolders().flatMap((folder) => {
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
        // These are `norikv/embedded` and `norikv/testing`, not subpaths of the server.
        if (name === 'embedded' || name === 'testing') return { subpath, file: name, source };
        // dist/ is flat. A worker script keeps its name, because the code that starts it looks for it in its own
        // folder.
        const file = name === 'lsm-worker' ? name : [short, name].filter(Boolean).join('-');
        return { subpath: ['.', short, name].filter(Boolean).join('/'), file, source };
      });
  });
}

/** @returns {string} a hash of the names and contents of all files that dist/ is built from */
function hashOfSources() {
  const hash = createHash('sha256');
  /** @type {(path: string) => void} */
  const add = (path) => {
    const stat = statSync(join(root, path), { throwIfNoEntry: false });
    if (stat?.isFile()) hash.update(`${path}\0${stat.size}\0`).update(readFileSync(join(root, path)));
    else if (stat?.isDirectory()) for (const name of readdirSync(join(root, path)).sort()) add(`${path}/${name}`);
  };
  for (const path of ['scripts', 'package.json', 'pnpm-lock.yaml', 'tsconfig.json', 'tsconfig.base.json']) add(path);
  for (const folder of packageFolders()) {
    for (const part of ['src', 'dashboard', 'package.json', ...PROTOCOL_FILES]) add(`packages/${folder}/${part}`);
  }
  return hash.digest('hex');
}

/** @type {import('esbuild').Plugin} */
const builtClient = {
  name: 'built client',
  setup: ({ onResolve }) => onResolve({ filter: /^norikv-client$/ }, () => ({ path: './index.js', external: true })),
};

/** Builds what a node needs. The tools are imported late, so that an unchanged clone starts without loading them. */
export async function bundleRuntime(entries, { outdir = dist, hasChecks = false } = {}) {
  const { build } = await import('esbuild');
  const { embedLz4 } = await import('./embed-lz4.mjs');
  const { BUILT_IN, connectWithoutFetch, lazyBuiltins, writeNotices } = await import('./dependencies.mjs');
  const { buildPrograms } = await import('./programs.mjs');
  const { buildDashboard } = await import('../../packages/norikv-server/dashboard/build.mjs');
  const programs = {
    cli: 'norikv-server/src/cli/main.ts',
    'lock-watchdog': 'norikv-server/src/cli/lock/watchdog-main.ts',
    'bench-generator': 'norikv-server/src/cli/bench/generator-main.ts',
    'nori-lsm': 'nori-lsm/src/cli/main.ts',
  };
  const manifest = readJson(join(root, 'package.json'));
  /** @type {(sources: [file: string, source: string][], plugin: import('esbuild').Plugin) => Promise<unknown>} */
  const buildTogether = (sources, plugin) =>
    build({
      entryPoints: Object.fromEntries(sources),
      outdir,
      format: 'esm',
      platform: 'node',
      target: 'node26',
      bundle: true,
      splitting: true,
      treeShaking: true,
      // Only the ES modules of the dependencies allow tree shaking.
      mainFields: ['module', 'main'],
      conditions: ['module'],
      define: { 'globalThis.NORI_CHECKS': String(hasChecks) },
      plugins: [embedLz4, lazyBuiltins, plugin],
      chunkNames: 'chunk-[hash]',
      tsconfig: join(root, 'tsconfig.json'),
      external: Object.keys(manifest.dependencies).filter((name) => !BUILT_IN.includes(name)),
    });
  const sources = [
    ...entries.map(({ file, source }) => [file, source]),
    ...Object.entries(programs).map(([file, source]) => [file, join(packages, source)]),
  ];
  // The client is built alone. The code that it has in common with the server would be split into dozens of files.
  const isClient = ([, source]) => source.startsWith(join(packages, 'norikv-client'));
  await buildTogether(sources.filter(isClient), connectWithoutFetch);
  await buildTogether(
    sources.filter((each) => !isClient(each)),
    builtClient,
  );
  await buildPrograms(outdir, { hasChecks });
  writeNotices(outdir);
  await buildDashboard(outdir);
  for (const name of PROTOCOL_FILES)
    cpSync(join(packages, 'norikv-protocol', name), join(outdir, name), { recursive: true });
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
  const entries = entriesOfBundle();
  const sources = hashOfSources();
  // Written after each stage, so that an interrupted stage is repeated.
  const marker = join(dist, '.built');
  const built = existsSync(marker) && !process.argv.includes('--force') ? readFileSync(marker, 'utf8') : '';
  if (!built.startsWith(sources)) {
    rmSync(marker, { force: true });
    rmSync(dist, { recursive: true, force: true });
    // esbuild has already printed its errors, with their places in the source.
    await bundleRuntime(entries).catch((error) => (error.errors ? process.exit(1) : Promise.reject(error)));
    writeFileSync(marker, `${sources} runtime`);
  }
  // This stage only adds files, so a node can keep running from dist/.
  if (built !== `${sources} complete` && !process.argv.includes('--runtime-only')) {
    const { writeCommonJs } = await import('./commonjs.mjs');
    await writeCommonJs(
      dist,
      entries.map(({ file }) => file),
      { sourcemap: false },
    );
    await declare(entries);
    writeFileSync(marker, `${sources} complete`);
  }
  // bin/norikv.js runs the latest build.
  utimesSync(join(dist, 'launch.cjs'), new Date(), new Date());
}
