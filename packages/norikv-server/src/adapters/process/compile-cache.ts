// Runs a built program with the code that V8 compiled in earlier runs. Node.js's own compile cache holds only the top
// level of a file, but a start spends as much time on compiling the functions that it calls.
//
// A cache file has a checksum, a line with the uses whose functions it holds, and V8's data. The checksum also covers the
// program's source, because V8 compares only its length, and does not check its own data.
import { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** The launcher and the program are built apart, so they share no variable. */
const SAVE = Symbol.for('norikv.saveCompileCache');
const shared = globalThis as { [SAVE]?: (() => void) | undefined };

/** Where V8's data has the hashes of V8's version and of its flags. */
const VERSION_HASH = [4, 8] as const;
const FLAG_HASH = [12, 16] as const;

/**
 * Returns the folder for the cache, or undefined if the user has none of their own. The cache holds code that will run
 * with the user's rights and token. So it is not in Node.js's default place, the shared temporary folder, and root
 * does not use that of the user who ran `sudo`.
 */
export const compileCacheDir = (env: NodeJS.ProcessEnv, uid: number | undefined): string | undefined => {
  try {
    const caches = env.XDG_CACHE_HOME || env.LOCALAPPDATA || join(env.HOME || homedir(), '.cache');
    const owner = (statSync(caches, { throwIfNoEntry: false }) ?? statSync(dirname(caches))).uid;
    // Windows has no user IDs.
    return isAbsolute(caches) && owner === (uid ?? owner) ? join(caches, 'norikv') : undefined;
  } catch {
    // A system user may have no home.
    return undefined;
  }
};

interface Cache {
  readonly uses: readonly string[];
  readonly data?: Buffer;
}

const readCache = (file: string, sourceChecksum: number): Cache => {
  try {
    const bytes = readFileSync(file);
    if (bytes.readUInt32LE() !== crc32(bytes.subarray(4), sourceChecksum)) return { uses: [] };
    const end = bytes.indexOf('\n', 4);
    return { uses: JSON.parse(bytes.toString('utf8', 4, end)), data: bytes.subarray(end + 1) };
  } catch {
    return { uses: [] };
  }
};

/** Does nothing if the folder cannot be written. `serialize` is slow, so it is called only once a file exists. */
const writeCache = (file: string, sourceChecksum: number, uses: readonly string[], serialize: () => Buffer): void => {
  // The threads of a test cluster share a process ID.
  const temporary = `${file}.${process.hrtime.bigint()}`;
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(temporary, '', { flag: 'wx', mode: 0o600 });
    try {
      // V8 would copy data that is not aligned.
      const line = JSON.stringify(uses);
      const head = Buffer.from(`${line}${' '.repeat(7 - ((Buffer.byteLength(line) + 4) % 8))}\n`);
      const bytes = Buffer.concat([Buffer.alloc(4), head, serialize()]);
      bytes.writeUInt32LE(crc32(bytes.subarray(4), sourceChecksum));
      writeFileSync(temporary, bytes);
      renameSync(temporary, file);
    } finally {
      rmSync(temporary, { force: true });
    }
  } catch {
    // The next run compiles the program again.
  }
};

export interface ProgramRun {
  /** What the program will do, such as the name of a command. The first run of each use adds to the cache. */
  readonly use: string;
  /** A node has its own cache, which {@link saveCompileCache} writes. Any other is written at a successful exit. */
  readonly isNode: boolean;
}

/**
 * `NODE_COMPILE_CACHE` selects another folder for the cache, and `NODE_DISABLE_COMPILE_CACHE` none.
 * @param path a CommonJS file in ASCII, without `import()`
 * @returns its exports
 */
export const runCached = (path: string, { use, isNode }: ProgramRun): unknown => {
  const { env } = process;
  const uid = process.geteuid?.();
  const dir = env.NODE_DISABLE_COMPILE_CACHE ? undefined : env.NODE_COMPILE_CACHE || compileCacheDir(env, uid);
  const require = createRequire(path);
  if (dir === undefined || 'bun' in process.versions || 'deno' in process.versions) return require(path);
  const header = new Script('').createCachedData();
  const engine = header.toString('hex', ...VERSION_HASH) + header.toString('hex', ...FLAG_HASH);
  const file = join(dir, [basename(path, '.cjs'), isNode ? 'node' : 'command', crc32(path), uid, engine].join('-'));
  const source = readFileSync(path);
  const checksum = crc32(source);
  const cache = readCache(file, checksum);
  const script = new Script(`(function (require, module, __filename) {${source.toString('latin1')}\n})`, {
    filename: path,
    ...(cache.data && { cachedData: cache.data }),
  });
  const uses = script.cachedDataRejected ? [] : cache.uses;
  if (!uses.includes(use)) {
    const save = (): void =>
      writeCache(file, checksum, [...uses, use], () => {
        const data = script.createCachedData();
        // The program has changed flags of the garbage collector by now, and the next run loads it before it does.
        header.copy(data, FLAG_HASH[0], ...FLAG_HASH);
        return data;
      });
    if (isNode) shared[SAVE] = save;
    else process.once('exit', (code) => code === 0 && save());
  }
  const module = { exports: {} };
  script.runInThisContext()(require, module, path);
  return module.exports;
};

/** Call when a node has started. Blocks for about a tenth of a second if the cache lacks this start. */
export const saveCompileCache = (): void => {
  shared[SAVE]?.();
  shared[SAVE] = undefined;
};
