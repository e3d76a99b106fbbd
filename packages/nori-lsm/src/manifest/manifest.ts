import type { File, FileSystem } from 'nori-io';
import { codeOf, LsmError, RESTORE_FILE, withContext, withRemedy } from '../base/errors.js';
import { isBusy } from '../fs/busy-files.js';
import { manifestName, prepareCurrent, readWhole, switchCurrent } from './directory.js';
import { hasOldKey, needsKeys } from './directory-keys.js';
import {
  encodeFileHeader,
  encodeRecord,
  FILE_HEADER_BYTES,
  type ManifestScan,
  RECORD,
  scanManifest,
  scanRecords,
} from './manifest-records.js';
import { ManifestState, type VersionEdit } from './version-edit.js';
import { decodeEdit, encodeEdit } from './version-edit-codec.js';

const REWRITE_BYTES_MIN = 1024 * 1024;
/** A database with its own WAL may be opened for every run of a tool, and each open reads the whole file. */
const OWN_LOG_REWRITE_BYTES_MIN = 32 * 1024;
const REWRITE_RATIO = 4;

/**
 * The append-only log of version edits. Edits are serialized: append, sync, apply, then write an acknowledgement.
 *
 * When the file has grown large, or a write to it failed, the next edit goes into a new file as part of a full
 * snapshot, and CURRENT is switched. A file whose sync failed is never synced again, because the state of its cached
 * pages is unknown.
 */
export class Manifest {
  readonly state: ManifestState;
  readonly #fs: FileSystem;
  readonly #dir: string;
  #number: number;
  /** The largest file number tried. A file that CURRENT might name is never overwritten. */
  #lastTried: number;
  #file: File | undefined;
  #end = 0;
  /** Size of the header and the initial snapshot. */
  #firstBytes = 0;
  #mustRewrite = false;
  #wasClosed = true;
  /** The file still ends with the record of the last close. */
  #isUnchanged = false;
  /** Whether the last rewrite announced encryption in CURRENT. */
  #isEncrypted = false;
  /** Files that CURRENT named, or may name after a failed switch. They are deleted after the next durable switch. */
  readonly #obsolete: number[] = [];
  /** Tables removed by edits that are not yet known to be durable. */
  readonly #removed = new Set<number>();
  #queue: Promise<void> = Promise.resolve();

  private constructor(fs: FileSystem, dir: string, number: number, state: ManifestState) {
    this.#fs = fs;
    this.#dir = dir;
    this.#number = this.#lastTried = number;
    this.state = state;
  }

  /** Creates the first manifest of a database or, in a repair, the successor of the newest manifest `before`. */
  static async create(fs: FileSystem, dir: string, edit: VersionEdit, before = 0): Promise<Manifest> {
    const state = new ManifestState();
    state.apply(edit);
    const manifest = new Manifest(fs, dir, before, state);
    await manifest.#rewrite();
    return manifest;
  }

  /**
   * Opens manifest `number` for writing. No manifest with a higher number may exist. After an unclean shutdown it is
   * rewritten to a new file. If there is no space for that, it is readable but not {@link Manifest.isSettled settled},
   * and the next edit or {@link Manifest.settle} tries again. With encryption it is always rewritten, because a copy of
   * the directory could append other edits with the same key stream.
   * @throws LsmError `LSM_CORRUPT_MANIFEST` with file and offset, `LSM_UNSUPPORTED_VERSION`
   */
  static async open(fs: FileSystem, dir: string, number: number): Promise<Manifest> {
    const { manifest, scan, path } = await Manifest.#load(fs, dir, number);
    manifest.#wasClosed = scan.isClosed;
    if (fs.encryption && (await hasOldKey(fs, path))) {
      // This cannot wait for space: CURRENT must announce encryption before the WAL or a table uses it.
      await manifest.#rewrite();
    } else if (scan.isClosed && scan.tornBytes === 0 && !fs.encryption) {
      manifest.#file = await fs.open(path, 'write');
      manifest.#isUnchanged = true;
      manifest.#firstBytes = scan.records[0]!.payload.length + FILE_HEADER_BYTES;
    } else {
      for (const { payload, kind } of scan.records) {
        if (kind === RECORD.edit)
          for (const { number } of decodeEdit(payload).removed ?? []) manifest.#removed.add(number);
      }
      await manifest.settle();
    }
    return manifest;
  }

  /**
   * Reads a manifest without changing anything. The result must not be appended to.
   * @param known an earlier result, which is updated in place if it is of the same file. Discard it if this call fails.
   */
  static async read(fs: FileSystem, dir: string, number: number, known?: Manifest): Promise<Manifest> {
    if (known?.number !== number) return (await Manifest.#load(fs, dir, number)).manifest;
    const path = `${dir}/${manifestName(number)}`;
    const scan = scanRecords(await readManifest(fs, path), number, known.#end, path);
    applyRecords(known.state, scan, path);
    known.#end = scan.end;
    return known;
  }

  static async #load(fs: FileSystem, dir: string, number: number) {
    const path = `${dir}/${manifestName(number)}`;
    const scan = scanManifest(await readManifest(fs, path), number, path);
    const state = new ManifestState();
    applyRecords(state, scan, path);
    const manifest = new Manifest(fs, dir, number, state);
    manifest.#end = scan.end;
    return { manifest, scan, path };
  }

  /** Number of the current file. */
  get number(): number {
    return this.#number;
  }

  /** False if the last run that changed the manifest did not close it. */
  get wasClosed(): boolean {
    return this.#wasClosed;
  }

  /** False until the state found at open is known to be durable. */
  get isSettled(): boolean {
    return this.#file !== undefined;
  }

  /**
   * True after a failed write. Until the next write succeeds, the disk may hold an edit that {@link Manifest.state}
   * lacks.
   */
  get isIndeterminate(): boolean {
    return this.#mustRewrite;
  }

  /** True if a crash could restore a state that lists this table, so that it must not be deleted. */
  mayStillList(table: number): boolean {
    return this.#removed.has(table);
  }

  /** Makes the state found at open durable, if there is space and CURRENT is not busy. */
  async settle(): Promise<void> {
    if (this.#file !== undefined) return;
    try {
      await this.#rewrite();
    } catch (error) {
      if (codeOf(error) !== 'IO_NO_SPACE' && !isBusy(error)) throw error;
    }
  }

  /**
   * Makes an edit durable, then applies it to {@link Manifest.state}. After a failure the state is unchanged and the
   * edit may be retried. A crash before the next successful edit may still recover it.
   */
  append(edit: VersionEdit): Promise<void> {
    this.#isUnchanged = false;
    const done = this.#queue.then(() => this.#append(edit));
    this.#queue = done.catch(() => {});
    return done;
  }

  /** While encryption is being turned off, restores the format in CURRENT once no file needs a key. Never rejects. */
  async restoreFormat(): Promise<void> {
    if (!this.#isEncrypted || this.#fs.encryption?.keys.current !== undefined) return;
    // After a failure, the next edit or open rewrites the manifest.
    await (this.#queue = this.#queue.then(() => this.#rewrite()).catch(() => {}));
  }

  /** Records a clean close and closes the file. */
  async close(): Promise<void> {
    await this.#queue;
    const file = this.#file;
    this.#file = undefined;
    if (file === undefined) return;
    try {
      if (!this.#mustRewrite && !this.#isUnchanged) {
        await file.write([encodeRecord(this.#number, this.#end, RECORD.closed)], this.#end);
        await file.datasync();
      }
    } catch {
      // The record only saves the next open a rewrite.
    } finally {
      await file.close();
    }
  }

  async #append(edit: VersionEdit): Promise<void> {
    const bytesMin = this.state.ownLog ? OWN_LOG_REWRITE_BYTES_MIN : REWRITE_BYTES_MIN;
    const isLarge = this.#end > Math.max(bytesMin, this.#firstBytes * REWRITE_RATIO);
    const file = this.#file;
    // Never write an edit that recovery would reject.
    this.state.check(edit);
    if (file === undefined || this.#mustRewrite || isLarge) return this.#rewrite(edit);
    const record = encodeRecord(this.#number, this.#end, RECORD.edit, encodeEdit(edit));
    this.#mustRewrite = true;
    await file.write([record], this.#end);
    await file.datasync();
    this.#mustRewrite = false;
    this.state.apply(edit);
    this.#end += record.length;
    await this.#acknowledge(file);
  }

  async #acknowledge(file: File): Promise<void> {
    const record = encodeRecord(this.#number, this.#end, RECORD.acknowledged);
    try {
      await file.write([record], this.#end);
      this.#end += record.length;
    } catch {
      // The edit is already durable. The next one goes to a new file.
      this.#mustRewrite = true;
    }
  }

  /** Writes the state plus `edit` to a new file and switches CURRENT to it. Updates the state only on success. */
  async #rewrite(edit: VersionEdit = {}): Promise<void> {
    const fs = this.#fs;
    const number = ++this.#lastTried;
    const path = `${this.#dir}/${manifestName(number)}`;
    this.#mustRewrite = true;
    const next = this.state.copy();
    next.apply(edit);
    const record = encodeRecord(number, FILE_HEADER_BYTES, RECORD.snapshot, encodeEdit(next.snapshot()));
    const isEncrypted = fs.encryption !== undefined && (await needsKeys(fs, this.#dir, next));
    const file = await fs.open(path, 'create');
    let maybeNamed = false;
    try {
      // Neither file has any effect until CURRENT is switched, and by then both are durable.
      const written = writeDurably(file, [encodeFileHeader(number), record]);
      for (const each of await Promise.allSettled([written, prepareCurrent(fs, this.#dir, number, isEncrypted)])) {
        if (each.status === 'rejected') throw each.reason;
      }
      await fs.syncDir(this.#dir);
      maybeNamed = true;
      await switchCurrent(fs, this.#dir);
    } catch (error) {
      await file.close().catch(() => {});
      // Delete the file unless CURRENT may name it, so that retries do not use up more space.
      if (maybeNamed) this.#obsolete.push(number);
      else await fs.unlink(path).catch(() => {});
      throw error;
    }
    if (this.#number > 0) this.#obsolete.push(this.#number);
    await this.#file?.close().catch(() => {});
    this.#file = file;
    this.#number = number;
    this.#isEncrypted = isEncrypted;
    this.#end = this.#firstBytes = FILE_HEADER_BYTES + record.length;
    this.#mustRewrite = false;
    this.state.apply(edit);
    this.#removed.clear();
    await this.#acknowledge(file);
    for (const old of this.#obsolete.splice(0)) {
      // If this fails, the next open deletes the file.
      await fs.unlink(`${this.#dir}/${manifestName(old)}`).catch(() => {});
    }
  }
}

const writeDurably = async (file: File, bytes: readonly Uint8Array[]): Promise<void> => {
  await file.write(bytes, 0);
  await file.datasync();
};

const applyRecords = (state: ManifestState, { records }: ManifestScan, file: string): void => {
  for (const { kind, offset, payload } of records) {
    if (kind !== RECORD.edit && kind !== RECORD.snapshot) continue;
    try {
      state.apply(decodeEdit(payload));
    } catch (error) {
      if (!(error instanceof LsmError)) throw error;
      throw new LsmError(error.code, withContext(`${file}, offset ${offset}`, error), { file, offset });
    }
  }
};

const readManifest = async (fs: FileSystem, path: string): Promise<Uint8Array> => {
  if ((await fs.stat(path)) === undefined) {
    throw new LsmError('LSM_CORRUPT_MANIFEST', withRemedy(`${path}, which CURRENT names, is missing.`, RESTORE_FILE), {
      file: path,
      offset: 0,
    });
  }
  if (fs.encryption === undefined) return readWhole(fs, path);
  return readWhole(fs, path).catch((cause: unknown) => {
    if (codeOf(cause) !== 'IO_CORRUPT') throw cause;
    const what = withRemedy(`${(cause as Error).message}.`, RESTORE_FILE);
    throw new LsmError('LSM_CORRUPT_MANIFEST', what, { file: path, offset: 0, cause });
  });
};
