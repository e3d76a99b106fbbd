// The steps of check.mjs for Go, Python, Java and shell: each SDK's own lint task, and a linter for every other file in
// these languages that git does not ignore and lint/exempt-files.txt does not list.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { TOOLCHAINS } from '../test/toolchains.mjs';

/**
 * @typedef {{ code: number, output: string }} Result
 * @typedef {(command: string, args: string[], cwd: string) => Promise<Result>} Run
 * @typedef {{ root: string, run: Run }} Context
 * @typedef {(files: string[], context: Context) => Promise<Result>} Linter takes paths relative to the root
 * @typedef {[name: string, stepOrSkipReason: (() => Promise<Result>) | string]} Step
 */

/** @type {(path: string) => string} The tools and their settings come from this repository, whatever is checked. */
const own = (path) => resolve(import.meta.dirname, '../..', path);

const EXEMPT = new Set(readFileSync(own('scripts/check/lint/exempt-files.txt'), 'utf8').match(/^[^#\n].*/gm));
const GO_SDK_MODULES = ['clients/go', 'clients/go/conformance'];
const SHELL_SHEBANG = /^#!.*\b(ba|da)?sh\b/;

/** @type {(results: Result[]) => Result} */
const merged = (results) => ({
  code: results.some(({ code }) => code !== 0) ? 1 : 0,
  output: results.map(({ output }) => output).join(''),
});

/** @type {(root: string) => string[] | undefined} Undefined without git, or outside a repository. */
function listFiles(root) {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 });
  if (status !== 0) return undefined;
  const isFile = (path) => statSync(join(root, path), { throwIfNoEntry: false })?.isFile();
  return [...new Set(stdout.split('\0'))].filter((path) => !EXEMPT.has(path) && isFile(path));
}

/** @type {(root: string, folder: string) => string | undefined} The nearest folder with a go.mod. */
function goModuleOf(root, folder) {
  if (existsSync(join(root, folder, 'go.mod'))) return folder;
  return folder === '.' ? undefined : goModuleOf(root, dirname(folder));
}

/** @type {(folder: string, files: string[], context: Context) => Promise<Result>} */
async function vetFolder(folder, files, { root, run }) {
  const targets = goModuleOf(root, folder) === undefined ? files.map((path) => basename(path)) : ['.'];
  const { code, output } = await run('sh', [own('clients/go/tasks.sh'), 'vet', join(root, folder), ...targets], root);
  // go vet takes whole packages, which may also have exempt files.
  const isExempt = (line) => EXEMPT.has(join(folder, /^(\S+\.go):\d+:/.exec(line)?.[1] ?? ''));
  const lines = output.split('\n').filter((line) => !/^(#|go: downloading |$)/.test(line));
  if (code === 0 || (lines.length > 0 && lines.every(isExempt))) return { code: 0, output: '' };
  return { code, output: `go vet in ${folder}:\n${lines.filter((line) => !isExempt(line)).join('\n')}\n` };
}

/** @type {Linter} */
async function lintGo(files, context) {
  const { code, output } = await context.run('gofmt', ['-l', ...files], context.root);
  const results = [output === '' ? { code, output } : { code: 1, output: `gofmt would change:\n${output}` }];
  for (const folder of new Set(files.map((path) => dirname(path)))) {
    const inFolder = files.filter((path) => dirname(path) === folder);
    results.push(await vetFolder(folder, inFolder, context));
  }
  return merged(results);
}

/** @type {Linter} */
async function lintPython(files, { root, run }) {
  const built = await run('sh', [own('clients/python/tasks.sh'), 'build'], root);
  if (built.code !== 0) return built;
  const options = ['--quiet', '--no-cache', '--config', own('clients/python/pyproject.toml')];
  const ruff = (...args) => run(own('clients/python/.venv/bin/ruff'), [...args, ...options, ...files], root);
  return merged([await ruff('check'), await ruff('format', '--check')]);
}

/** @type {Linter} */
async function lintJava(files, { root, run }) {
  const scratch = mkdtempSync(join(tmpdir(), 'norikv-checkstyle-'));
  try {
    const classpath = join(scratch, 'classpath');
    const goal = ['dependency:build-classpath', `-Dmdep.outputFile=${classpath}`];
    const fetched = await run('mvn', ['-B', '-q', '-f', own('scripts/check/lint/checkstyle-pom.xml'), ...goal], root);
    if (fetched.code !== 0) return fetched;
    const checkstyle = ['-cp', readFileSync(classpath, 'utf8'), 'com.puppycrawl.tools.checkstyle.Main'];
    const rules = ['-c', own('scripts/check/lint/checkstyle.xml')];
    const linted = await run('java', ['-XX:TieredStopAtLevel=1', ...checkstyle, ...rules, ...files], root);
    // The exit code is the number of findings, modulo 256.
    return linted.output.includes('[ERROR]') ? { ...linted, code: 1 } : linted;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** @type {Linter} */
const lintShell = (files, { root, run }) => run('shellcheck', ['--external-sources', '--format=gcc', ...files], root);

/**
 * `selects` leaves out the files that the SDK's own task gives to the same linter.
 * @type {{ id: string, name: string, hasSdk: boolean, selects(path: string, root: string): boolean, lint: Linter }[]}
 */
const LANGUAGES = [
  {
    id: 'go',
    name: 'Go',
    hasSdk: true,
    selects: (path, root) => path.endsWith('.go') && !GO_SDK_MODULES.includes(goModuleOf(root, dirname(path))),
    lint: lintGo,
  },
  { id: 'java', name: 'Java', hasSdk: true, selects: (path) => path.endsWith('.java'), lint: lintJava },
  {
    id: 'python',
    name: 'Python',
    hasSdk: true,
    selects: (path) => /\.pyi?$/.test(path) && !path.startsWith('clients/python/'),
    lint: lintPython,
  },
  {
    id: 'shell',
    name: 'shell',
    hasSdk: false,
    selects: (path, root) =>
      /\.(ba)?sh$/.test(path) || (extname(path) === '' && SHELL_SHEBANG.test(readFileSync(join(root, path), 'utf8'))),
    lint: lintShell,
  },
];

/**
 * The slowest steps come first. A language without files to lint has no step for them.
 * @param {Context} context
 * @returns {Step[]}
 */
export function languageSteps(context) {
  const { root, run } = context;
  const all = listFiles(root);
  /** The steps of a language share downloads and a virtual environment, so each waits for the one before. */
  const latest = new Map();
  const step = (id, name, action) => {
    if (!TOOLCHAINS[id].isUsable()) return [name, TOOLCHAINS[id].remedy];
    return [name, () => latest.set(id, Promise.resolve(latest.get(id)).then(action)).get(id)];
  };
  const sdks = LANGUAGES.filter(({ hasSdk }) => hasSdk).map(({ id, name }) =>
    step(id, `${name} SDK`, () => run('sh', [`clients/${id}/tasks.sh`, 'lint'], root)),
  );
  if (all === undefined) return [...sdks, ['files in other languages', 'install git, and run the checks in a clone']];
  const others = LANGUAGES.flatMap(({ id, name, selects, lint }) => {
    const files = all.filter((path) => selects(path, root)).map((path) => `./${path}`);
    return files.length === 0 ? [] : [step(id, `${name} files`, () => lint(files, context))];
  });
  return [...sdks, ...others];
}
