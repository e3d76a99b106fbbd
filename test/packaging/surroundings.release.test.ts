// Loads the packages through Node's `require` and `import`, TypeScript compiled to CommonJS, and jest with its
// defaults.
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { readText, root, workspacePackages } from '../support/workspace.js';

const run = promisify(execFile);
/** Compilers and test runners start slowly on a busy machine. */
const TIMEOUT_MS = 180_000;
const packages = workspacePackages().filter(({ manifest }) => manifest.private !== true);
/** The public entry points, except data files and worker scripts. */
const entries = [{ manifest: JSON.parse(readText('package.json')) }, ...packages].flatMap(({ manifest }) =>
  Object.keys(manifest.exports ?? {})
    .filter((subpath) => !subpath.endsWith('.json') && !subpath.endsWith('/lsm-worker'))
    .map((subpath) => `${manifest.name}${subpath.slice(1)}`),
);

const IMPORT = /^(?:import|(?:import |export |\}).* from) ['"]([^.][^'"]*)['"];$/gm;

/** Those with a CommonJS copy. */
const copied = entries.filter((entry) => !/^norikv.server$/.test(entry));

let scratch: string;
beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'nori-surroundings-'));
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** Creates a project without a `type`, with the published packages and the named tools installed. */
const project = (name: string, others: Readonly<Record<string, string>> = {}): string => {
  const dir = join(scratch, name);
  mkdirSync(join(dir, 'node_modules'), { recursive: true });
  writeFileSync(join(dir, 'package.json'), '{}\n');
  const installed = {
    norikv: '.',
    ...Object.fromEntries(packages.map(({ folder }) => [folder, join('packages', folder)])),
    ...Object.fromEntries(Object.entries(others).map(([each, from]) => [each, join('node_modules', from)])),
  };
  for (const [each, from] of Object.entries(installed)) symlinkSync(join(root, from), join(dir, 'node_modules', each));
  return dir;
};

describe('every entry', () => {
  /** For each entry: whether `require` and `import` give the same values, and the names of each. */
  const PROGRAM = `(async () => {
    const found = [];
    for (const entry of process.argv.slice(2)) {
      const [required, imported] = [require(entry), await import(entry)];
      const names = Object.keys(imported).sort();
      found.push({
        entry,
        isOne: names.every((name) => required[name] === imported[name]),
        isSameNames: Object.keys(required).sort().join() === names.join(),
      });
    }
    console.log(JSON.stringify(found));
    process.exit();
  })();`;

  const load = async (names: readonly string[], ...options: string[]): Promise<unknown> => {
    const dir = project(`entries${options.length}`);
    writeFileSync(join(dir, 'main.js'), PROGRAM);
    return JSON.parse((await run(process.execPath, [...options, 'main.js', ...names], { cwd: dir })).stdout);
  };

  test(
    'is one copy for both require and import',
    async () => {
      expect(await load(entries)).toEqual(entries.map((entry) => ({ entry, isOne: true, isSameNames: true })));
    },
    TIMEOUT_MS,
  );

  test(
    'has the same exports where require cannot load ES modules',
    async () => {
      expect(await load(copied, '--no-experimental-require-module')).toEqual(
        copied.map((entry) => ({ entry, isOne: false, isSameNames: true })),
      );
    },
    TIMEOUT_MS,
  );
});

test(
  'TypeScript projects that compile to CommonJS import every entry, with its types',
  async () => {
    const dir = project('typescript', { '@types': '@types' });
    const source = join(dir, 'src');
    cpSync(join(root, 'test/surroundings/main.ts'), join(source, 'main.ts'));
    writeFileSync(
      join(source, 'entries.ts'),
      copied.map((entry, index) => `export * as entry${index} from '${entry}';\n`).join(''),
    );
    const kinds = {
      node16: { module: 'node16' },
      nodenext: { module: 'nodenext' },
      commonjs: { module: 'commonjs', moduleResolution: 'bundler' },
    };
    for (const [name, options] of Object.entries(kinds)) {
      const compilerOptions = {
        target: 'es2022',
        strict: true,
        skipLibCheck: true,
        types: ['node'],
        rootDir: 'src',
        outDir: name,
        ...options,
      };
      writeFileSync(join(dir, `${name}.json`), JSON.stringify({ include: ['src'], compilerOptions }));
    }
    const names = Object.keys(kinds);
    const tsc = join(root, 'node_modules/typescript/bin/tsc');
    const { stdout } = await run(process.execPath, [tsc, '-b', ...names.map((name) => `${name}.json`)], {
      cwd: dir,
    }).catch(({ stdout }) => ({ stdout }));
    expect(stdout).toBe('');
    for (const name of names) {
      const output = await run(process.execPath, [join(name, 'main.js'), join(dir, `${name}-data`)], { cwd: dir });
      expect(output.stdout).toBe('value 1\n');
    }
  },
  TIMEOUT_MS,
);

test.each([{ folder: '..', manifest: JSON.parse(readText('package.json')) }, ...packages])(
  '$manifest.name depends on exactly the packages that its code and declarations import',
  ({ folder, manifest }) => {
    const dist = join(root, 'packages', folder, 'dist');
    const imported = readdirSync(dist, { recursive: true, encoding: 'utf8' })
      .filter((file) => /\.(js|d\.c?ts)$/.test(file))
      .flatMap((file) => [...readFileSync(join(dist, file), 'utf8').matchAll(IMPORT)].map((match) => match[1]!))
      .filter((specifier) => !isBuiltin(specifier));
    const names = new Set(imported.map((specifier) => /^(@[^/]+\/)?[^/]+/.exec(specifier)![0]));
    expect([...names].sort()).toEqual(Object.keys(manifest.dependencies ?? {}).sort());
    expect(imported.filter((specifier) => specifier.startsWith('nori') && !entries.includes(specifier))).toEqual([]);
  },
);

test.each(['norikv-client', 'norikv'])(
  'TypeScript projects for browsers have the types of %s/web, in modules of both kinds, without those of Node',
  async (name) => {
    const dir = project(`browser-${name}`);
    const program = `import { NoriClient, NoriError, type NoriClientOptions, type Version } from '${name}/web';
      const options: NoriClientOptions = { endpoints: '/kv', fetch: (url, init) => fetch(url, { ...init, mode: 'cors' }) };
      export const put = async (signal: AbortSignal): Promise<Version | undefined> => {
        const db = await NoriClient.connect(options);
        return db.put('key', 'value', { signal }).then(
          ({ version }) => version,
          (error) => (error instanceof NoriError ? error.details.current : undefined),
        );
      };
      // @ts-expect-error only in the client for Node
      export const batch = async () => (await NoriClient.connect(options)).batch([]);\n`;
    for (const file of ['main.mts', 'main.cts']) writeFileSync(join(dir, file), program);
    const lib = ['es2022', 'dom', 'dom.iterable', 'dom.asynciterable'];
    const compilerOptions = {
      module: 'nodenext',
      target: 'es2022',
      lib,
      types: [],
      strict: true,
      skipDefaultLibCheck: true,
      noEmit: true,
    };
    writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify({ files: ['main.mts', 'main.cts'], compilerOptions }));
    const tsc = join(root, 'node_modules/typescript/bin/tsc');
    const { stdout } = await run(process.execPath, [tsc, '-p', '.'], { cwd: dir }).catch((error) => error);
    expect(stdout).toBe('');
  },
  TIMEOUT_MS,
);

describe('jest with its defaults', () => {
  let node: NodeProcess;
  beforeAll(async () => {
    node = await NodeProcess.start(join(scratch, 'node'));
  }, TIMEOUT_MS);
  afterAll(async () => void (await node.stop()));

  test(
    'runs tests that use the packages',
    async () => {
      const dir = project('jest', { 'jest-environment-jsdom': 'jest-environment-jsdom' });
      for (const name of ['store', 'level', 'page', 'node'])
        cpSync(join(root, `test/surroundings/${name}.test.js`), join(dir, `${name}.test.js`));
      writeFileSync(join(dir, 'node.json'), JSON.stringify(node.rpc));
      const command = [join(root, 'node_modules/jest/bin/jest.js')];
      const { stderr } = await run(process.execPath, command, { cwd: dir }).catch((error) => error);
      expect(stderr).toContain('Tests:       7 passed, 7 total');
    },
    TIMEOUT_MS,
  );
});
