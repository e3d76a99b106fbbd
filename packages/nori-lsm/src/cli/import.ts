// nori-lsm import: copies a classic-level database.
import { type FileSystem, nodeFileSystem } from 'nori-io';
import { compareKeys } from '../base/bytes.js';
import { LsmError } from '../base/errors.js';
import type { BatchOperation } from '../base/write-types.js';
import { isIgnorable } from '../fs/foreign-files.js';
import { Lsm } from '../lsm.js';
import { openSource, type Source } from './classic-level.js';
import type { Command } from './command.js';
import { EXIT, usageFailure } from './failure.js';
import { mib, Progress, writeError, writeOut } from './output.js';

const BATCH_BYTES = 1024 * 1024;
const READ_ENTRIES = 1000;
const SOURCES = ['classic-level', 'level'];

/** What was copied. */
interface Copied {
  entries: number;
  bytes: number;
}

export const importCommand: Command = {
  usage: '--from classic-level SOURCE DIR [--no-verify]',
  summary: 'Copy a classic-level (LevelDB) database into DIR, which must be empty or not exist',
  help: [
    ['--from PACKAGE', 'classic-level or level; must be installed in the working directory'],
    ['--no-verify', 'skip comparing all entries after the import'],
  ],
  options: { from: { type: 'string' }, 'no-verify': { type: 'boolean' } },
  positionals: ['SOURCE', 'DIR'],
  async run(args) {
    const [from, to] = args.positionals as [string, string];
    const name = args.text('from');
    if (name === undefined || !SOURCES.includes(name)) throw usageFailure(`--from must be ${SOURCES.join(' or ')}`);
    await checkPlaces(from, to);
    const source = await openSource(name, from);
    let report: string;
    try {
      report = await importInto(source, args.fs, to, !args.has('no-verify'));
    } finally {
      await source.close();
    }
    await writeOut(report);
    return EXIT.done;
  },
};

/** Checks both paths first, because LevelDB would create a missing source directory. */
const checkPlaces = async (from: string, to: string): Promise<void> => {
  if ((await nodeFileSystem.stat(`${from}/CURRENT`)) === undefined) {
    throw new LsmError('LSM_NOT_FOUND', `There is no database in ${from}.`, { file: from });
  }
  const found = await nodeFileSystem.stat(to);
  if (found === undefined) return;
  if (found.kind === 'directory' && (await nodeFileSystem.readdir(to)).every(isIgnorable)) return;
  throw new LsmError('LSM_EXISTS', `${to} already exists and is not an empty directory. Nothing was changed.`, {
    file: to,
  });
};

/** Runs the import and returns the summary line. */
const importInto = async (source: Source, fs: FileSystem, dir: string, mustVerify: boolean): Promise<string> => {
  try {
    const db = await Lsm.open({ fs, dir, errorIfExists: true, durability: 'os' });
    try {
      const progress = new Progress();
      const copied = await copy(source, db, progress);
      await db.flush();
      progress.end();
      const { seconds } = progress;
      if (mustVerify) await compare(source, db, copied);
      const rate = mib(copied.bytes / Math.max(seconds, 0.001));
      const verified = mustVerify ? ', all compared' : '';
      return (
        `imported ${copied.entries} entries, ${mib(copied.bytes)} ` +
        `in ${seconds.toFixed(1)} s (${rate}/s)${verified}\n`
      );
    } finally {
      await db.close();
    }
  } catch (error) {
    // PowerShell has `rm -r` too, but other escapes.
    const quoted = `'${dir.replaceAll("'", process.platform === 'win32' ? "''" : "'\\''")}'`;
    writeError(`The import into ${dir} is incomplete. Remove it before you retry: rm -r ${quoted}`);
    throw error;
  }
};

/** Copies all entries in key order. Reads the next batch while the previous one is being written. */
const copy = async (source: Source, db: Lsm, progress: Progress): Promise<Copied> => {
  const copied: Copied = { entries: 0, bytes: 0 };
  let batch: BatchOperation[] = [];
  let batchBytes = 0;
  let writing: Promise<void> = Promise.resolve();
  const write = async (): Promise<void> => {
    await writing;
    writing = db.batch(batch, { durability: 'os' });
    // The promise is awaited later. Prevent an unhandled rejection until then.
    writing.catch(() => {});
    copied.entries += batch.length;
    copied.bytes += batchBytes;
    batch = [];
    batchBytes = 0;
    progress.update(() => {
      const rate = mib(copied.bytes / progress.seconds);
      return `${copied.entries} entries, ${mib(copied.bytes)}, ${rate}/s`;
    });
  };
  for await (const [key, value] of entriesOf(source)) {
    batch.push({ type: 'put', key, value });
    batchBytes += key.length + value.length;
    if (batchBytes >= BATCH_BYTES) await write();
  }
  await write();
  await writing;
  return copied;
};

/**
 * Compares the source with the imported database.
 * @throws LsmError `LSM_INTERNAL` at the first difference
 */
const compare = async (source: Source, db: Lsm, copied: Copied): Promise<void> => {
  const progress = new Progress();
  const cursor = db.cursor();
  let count = 0;
  try {
    for await (const [key, value] of entriesOf(source)) {
      if (!cursor.valid || compareKeys(cursor.key, key) !== 0 || compareKeys(cursor.value, value) !== 0) {
        throw different(`entry ${count + 1} does not match`);
      }
      cursor.next();
      count++;
      progress.update(() => `compared ${count} of ${copied.entries} entries`);
    }
    if (cursor.valid || count !== copied.entries) {
      throw different(`the source has ${count} entries, and ${copied.entries} were imported`);
    }
  } finally {
    progress.end();
    cursor.close();
  }
};

const different = (what: string): LsmError =>
  new LsmError(
    'LSM_INTERNAL',
    `The import differs from the source: ${what}. Check that no other program is writing to the source.`,
  );

async function* entriesOf(source: Source): AsyncGenerator<[key: Uint8Array, value: Uint8Array]> {
  const iterator = source.iterator({ highWaterMarkBytes: BATCH_BYTES, fillCache: false });
  try {
    for (let entries = await iterator.nextv(READ_ENTRIES); entries.length > 0;) {
      yield* entries;
      entries = await iterator.nextv(READ_ENTRIES);
    }
  } finally {
    await iterator.close();
  }
}
