import { type File, type FileSystem, IoError, type OpenMode } from 'nori-io';
import { mustAscend } from 'nori-observe/invariants';
import { ActiveSegment } from './active-segment.js';
import { closeReadHandle, inDirectory, type Segment, segmentEnd, segmentPath } from './segment.js';
import { encodeHeader, HEADER_BYTES, type SegmentHeader, spareName } from './segment-format.js';
import { SpareFiles } from './spare-files.js';
import type { TruncationPoint } from './truncation-point.js';
import { asWalError, isBusy, isNoSpace, isTooManyFiles, truncated, WalError } from './wal-error.js';

/** A long log must not use up the process's open files. The least recently read segment is closed first. */
const READ_HANDLES_MAX = 16;

export interface SegmentStoreOptions {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly segmentBytesMax: number;
  /** Maximum bytes to preallocate. 0 disables preallocation. */
  readonly preallocateBytes: number;
  /** Maximum number of spare files. */
  readonly spareSegmentsMax: number;
}

/** Callbacks for metrics. */
export interface SegmentStoreObserver {
  began(segmentId: number, recycled: boolean): void;
  preallocated(bytes: number): void;
}

/** An active reader. Tail truncation lowers its limit. */
export interface ReaderLimit {
  /** Lowest position at which the tail was truncated since the reader started. */
  limit: number;
}

/**
 * Owns the segment files: rotation, writes, syncs, truncation and recycling.
 *
 * The caller serializes `open`, writes, `sync` and `cut`. `syncBehind` can run concurrently with them.
 *
 * The type of an error gives its severity. After a WalError the log is unchanged and writing can continue. After any
 * other error the state on disk is unknown, and the caller must stop writing.
 */
export class SegmentStore {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #options: SegmentStoreOptions;
  readonly #segments: Segment[];
  #reads = 0;
  readonly #spares: SpareFiles;
  /** Dropped segments whose files are still to be removed. */
  readonly #leftovers: Segment[] = [];
  /** False while a removed file could reappear after a crash, because the directory is not synced yet. */
  #namesSettled = true;
  /** The last segment's file. Undefined until the first write. */
  #file: ActiveSegment | undefined;
  /** True if the last segment is sealed, so that the next write starts a new one. */
  #complete: boolean;
  /** The fdatasync in flight. Only one may run, because the kernel reports a writeback error to only one caller. */
  #syncing: Promise<void> | undefined;
  /** Set by a failed fdatasync. Later syncs prove nothing, because the kernel marks the lost pages clean. */
  #syncFailure: { readonly error: unknown } | undefined;
  /** Position up to which everything is durable. */
  synced: number;
  observer: SegmentStoreObserver | undefined;
  /** Active readers. */
  readonly readers = new Set<ReaderLimit>();

  constructor(options: SegmentStoreOptions, segments: Segment[], appendable: boolean) {
    this.#fs = options.fs;
    this.#dir = options.dir;
    this.#options = options;
    this.#segments = segments;
    this.#spares = new SpareFiles(options.fs, options.dir, options.spareSegmentsMax, options.segmentBytesMax / 2);
    this.#complete = !appendable;
    this.synced = this.end;
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  /** Bytes allocated after the end of the last segment. */
  get preallocatedBytes(): number {
    const last = this.#segments.at(-1);
    return this.#file && last ? Math.max(0, this.#file.allocatedEnd - last.endOffset) : 0;
  }

  get spares(): { readonly count: number; readonly bytes: number } {
    return this.#spares;
  }

  /** Id of the segment to write to next. */
  get writableId(): number {
    const last = this.#segments.at(-1);
    if (!last) return 1;
    return this.#complete ? last.id + 1 : last.id;
  }

  /** File offset of the next group. */
  get writeOffset(): number {
    return this.#complete ? HEADER_BYTES : this.#segments.at(-1)!.endOffset;
  }

  /** Position of the start of the log. */
  get start(): number {
    return this.#segments[0]?.base ?? 0;
  }

  /** Position after the last byte written. */
  get end(): number {
    const last = this.#segments.at(-1);
    return last ? segmentEnd(last) : 0;
  }

  /**
   * Makes `id` the active segment, creating segments as needed.
   * @throws WalError if a file cannot be created or opened
   */
  async open(id: number, createdMs: number): Promise<void> {
    while (this.#complete || this.#segments.at(-1)!.id < id) await this.#begin(createdMs);
    if (this.#file) return;
    const { path, endOffset } = this.#segments.at(-1)!;
    this.#file = this.#activeSegment(await openFile(this.#fs, path, 'write'), path, endOffset);
  }

  /** Rotates unless the last segment is empty. Returns the base position of the last segment. @throws WalError */
  async beginEmpty(createdMs: number): Promise<number> {
    const last = this.#segments.at(-1);
    if (!last || last.endOffset > HEADER_BYTES) {
      // A recycled file would occupy the space of a full segment from the start.
      await this.#spares.clear();
      await this.#begin(createdMs);
    }
    return this.#segments.at(-1)!.base;
  }

  /** True if `id` is already the active segment. */
  isOpen(id: number): boolean {
    return this.#file !== undefined && !this.#complete && this.#segments.at(-1)!.id === id;
  }

  /** Appends to the active segment. @throws WalError `WAL_NO_SPACE` */
  async write(pieces: readonly Uint8Array[], bytes: number): Promise<void> {
    const segment = this.#segments.at(-1)!;
    const file = this.#file!;
    try {
      await file.write(pieces, segment.endOffset, bytes);
    } catch (error) {
      await this.#makeSpace(segment, file, error);
      return this.write(pieces, bytes);
    }
    segment.endOffset += bytes;
  }

  /**
   * Like {@link SegmentStore.write}, but durable on return. Requires {@link SegmentStore.isSynced}.
   * @throws WalError `WAL_NO_SPACE`, or if the write-through handle cannot be opened
   */
  async writeThrough(pieces: readonly Uint8Array[], bytes: number): Promise<void> {
    const segment = this.#segments.at(-1)!;
    const file = this.#file!;
    try {
      await file.writeThrough(pieces, segment.endOffset, bytes);
    } catch (error) {
      if (error instanceof WalError) throw error;
      if (!isNoSpace(error)) this.#syncFailure ??= { error };
      // It does not matter whether the write or its sync ran out of space: earlier data is durable, and this write is
      // rolled back.
      await this.#makeSpace(segment, file, error);
      return this.writeThrough(pieces, bytes);
    }
    segment.endOffset += bytes;
    this.synced = this.end;
  }

  /**
   * Fills `buffer` from `position` on, without verifying checksums.
   * @throws WalError `WAL_TRUNCATED`, `WAL_IO_FAILED`
   */
  readSync(position: number, buffer: Uint8Array): void {
    const end = position + buffer.length;
    const segment = this.#segments.find(({ base, endOffset }) => base <= position && end <= base + endOffset);
    if (segment === undefined || segment.leaving) throw truncated(position);
    try {
      segment.reading ??= this.#openForReading(segment);
      segment.lastRead = ++this.#reads;
      if (segment.reading.readSync(buffer, position - segment.base) === buffer.length) return;
    } catch (error) {
      throw asWalError(error);
    }
    throw truncated(position);
  }

  #openForReading({ path }: Segment): File {
    const open = this.#segments.filter(({ reading }) => reading !== undefined);
    if (open.length >= READ_HANDLES_MAX) closeReadHandle(open.reduce((a, b) => (a.lastRead! < b.lastRead! ? a : b)));
    return this.#fs.openSync(path, 'read');
  }

  /** True if all written data is durable and no sync is in flight. */
  get isSynced(): boolean {
    return this.synced === this.end && !this.#syncing && !this.#syncFailure;
  }

  /** Makes everything written durable. */
  sync(): Promise<void> {
    return this.#syncExclusive(() => this.#syncFile());
  }

  /** Starts a sync that runs concurrently with later writes, or joins the sync in flight. */
  syncBehind(): Promise<void> {
    return this.#syncing ?? this.#beginSync(() => this.#syncFile());
  }

  async #syncExclusive(work: () => Promise<void>): Promise<void> {
    while (this.#syncing) await this.#syncing;
    await this.#beginSync(work);
  }

  #beginSync(work: () => Promise<void>): Promise<void> {
    const done = work().finally(() => {
      this.#syncing = undefined;
    });
    this.#syncing = done;
    return done;
  }

  async #syncFile(): Promise<void> {
    const end = this.end;
    if (this.#file && (this.synced !== end || this.#syncFailure)) await this.#datasync(this.#file);
    if (this.#file) this.synced = Math.max(this.synced, end);
    globalThis.NORI_CHECKS && mustAscend('synced <= written', this.synced, this.end);
  }

  async #datasync(file: ActiveSegment): Promise<void> {
    if (this.#syncFailure) throw this.#syncFailure.error;
    try {
      await file.datasync();
    } catch (error) {
      this.#syncFailure = { error };
      throw error;
    }
  }

  /** Starts background preallocation in the active segment. Never fails. */
  preallocate(): void {
    const { preallocateBytes, segmentBytesMax } = this.#options;
    if (preallocateBytes === 0 || !this.#file) return;
    const bytesBefore = this.preallocatedBytes;
    const zeroed = this.#file.preallocate(this.#segments.at(-1)!.endOffset, segmentBytesMax, preallocateBytes);
    void zeroed?.then(() => this.observer?.preallocated(Math.max(0, this.preallocatedBytes - bytesBefore)));
  }

  /** Releases the active segment's preallocated space. Durable after the next sync. */
  async trim(): Promise<void> {
    const end = this.#segments.at(-1)?.endOffset ?? 0;
    if (this.#file && this.#file.allocatedEnd > end) await this.#file.trim(end);
    else await this.#file?.settle();
  }

  /**
   * Removes the segments that lie entirely below `position` and returns their number. Removal goes oldest first with a
   * directory sync after each, so a crash cannot leave a gap.
   */
  async removeBefore(position: number): Promise<number> {
    await this.#removeLeftovers();
    let removed = 0;
    while (this.#segments.length > 1 && segmentEnd(this.#segments[0]!) <= position) {
      await this.#spares.retire(this.#segments[0]!);
      this.#segments.shift();
      removed += 1;
      this.#namesSettled = false;
      await this.#settleNames();
    }
    for (const path of this.#spares.takeAbandoned()) await this.#spares.discard(path);
    return removed;
  }

  /** Removes the spare files. */
  async dropSpares(): Promise<void> {
    await this.#spares.clear();
  }

  /**
   * Drops everything from `offset` in the segment at `index` on, by creating a new segment whose header records that
   * point. The rename of the new file is the commit point. The dropped data is removed afterwards.
   * @throws WalError if the new file cannot be created, in which case nothing is dropped
   */
  async cut(index: number, offset: number, createdMs: number): Promise<void> {
    const dropped = this.#segments.slice(index + 1);
    await this.#begin(createdMs, { index, offset });
    this.#leftovers.push(...dropped);
    const before = this.#segments[index]!;
    try {
      await this.#removeLeftovers();
      const file = await this.#fs.open(before.path, 'write');
      await file.truncate(offset).finally(() => file.close());
    } catch (error) {
      // The truncation is committed, and a failed cleanup only leaves space in use. A failed directory sync is fatal.
      if (error instanceof IoError && error.path === this.#dir && !isTooManyFiles(error)) throw error;
    }
  }

  /** Closes the files and removes the spares. */
  async close(): Promise<void> {
    await this.#syncing?.catch(() => undefined);
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
    for (const segment of [...this.#segments, ...this.#leftovers]) closeReadHandle(segment);
    await this.#spares.clear();
  }

  /**
   * Rotates: syncs the current segment, then creates the next and makes it durable before any record goes into it. With
   * `cut`, the new segment continues from that point instead of the end of the log.
   */
  async #begin(createdMs: number, cut?: TruncationPoint): Promise<void> {
    await this.sync();
    await this.#file?.settle();
    const last = this.#segments.at(-1);
    const before = cut ? this.#segments[cut.index] : last;
    const id = last ? last.id + 1 : 1;
    const base = last ? segmentEnd(last) : 0;
    const previousEnd = cut ? before!.base + cut.offset : base;
    const header = { id, base, previousEnd, createdMs, previousId: before?.id ?? id - 1, recycled: false };
    const { file, recycled } = await this.#create(header, { atCut: cut !== undefined });
    const old = this.#file;
    // Otherwise, each attempt on a full disk would leave an empty segment.
    file.allocatesFirst = old !== undefined && this.#complete;
    this.#file = file;
    if (cut) this.#dropFrom(cut);
    globalThis.NORI_CHECKS && mustAscend('positions only grow', this.end, base);
    this.#segments.push({
      id,
      path: segmentPath(this.#dir, id),
      base,
      previousEnd,
      endOffset: HEADER_BYTES,
      readers: 0,
      leaving: false,
    });
    this.#complete = false;
    this.synced = this.end;
    this.observer?.began(id, recycled);
    // Readers ignore bytes after the end of the old segment, so a failed trim is harmless.
    if (old && last && !cut && old.allocatedEnd > last.endOffset) await old.trim(last.endOffset).catch(() => undefined);
    await old?.close();
  }

  #dropFrom({ index, offset }: TruncationPoint): void {
    const segment = this.#segments[index]!;
    this.#segments.length = index + 1;
    segment.endOffset = offset;
    const position = segmentEnd(segment);
    for (const reader of this.readers) reader.limit = Math.min(reader.limit, position);
  }

  /** Creates a segment file with a durable header and name. @throws WalError if the disk is full or creation fails */
  async #create(
    header: SegmentHeader,
    { atCut }: { readonly atCut: boolean },
  ): Promise<{ file: ActiveSegment; recycled: boolean }> {
    const path = segmentPath(this.#dir, header.id);
    const spare = this.#spares.take();
    const recycled = spare && (await this.#recycle(spare.path, encodeHeader({ ...header, recycled: true })));
    // A truncation commits when the file gets its segment name, so the rename comes last.
    const created = recycled ? spare.path : atCut ? inDirectory(this.#dir, spareName(header.id)) : path;
    const file = recycled ?? (await this.#createFile(created, encodeHeader(header)));
    let name = created;
    try {
      await file.datasync();
      if (created !== path) await this.#fs.rename(created, path);
      name = path;
      await this.#fs.syncDir(this.#dir);
    } catch (error) {
      await file.close().catch(() => undefined);
      if (name !== path && isBusy(error)) {
        // Under a spare's name, the file is no part of the log.
        if (!recycled) throw asWalError(error);
        this.#spares.abandon(created);
        return this.#create(header, { atCut });
      }
      if (!isNoSpace(error) && !isTooManyFiles(error)) throw error;
      // The file holds no records. Removing it durably restores the previous state.
      await this.#fs.unlink(name);
      await this.#fs.syncDir(this.#dir);
      throw asWalError(error);
    }
    const allocatedEnd = recycled ? spare.bytes : HEADER_BYTES;
    return { file: this.#activeSegment(file, path, allocatedEnd), recycled: recycled !== undefined };
  }

  #activeSegment(file: File, path: string, allocatedEnd: number): ActiveSegment {
    return new ActiveSegment(file, allocatedEnd, () => openFile(this.#fs, path, 'write-through'));
  }

  /**
   * Writes a new header into a spare file. Returns undefined if the file cannot be opened, or if the overwrite runs out
   * of space, as it can on a copy-on-write file system.
   */
  async #recycle(path: string, header: Uint8Array): Promise<File | undefined> {
    let file: File | undefined;
    try {
      file = await this.#fs.open(path, 'write');
      if (file.encryption) await file.encryption.reset();
      await file.write([header], 0);
      return file;
    } catch (error) {
      await file?.close();
      if (file && !isNoSpace(error)) throw error;
      await this.#spares.discard(path);
      return undefined;
    }
  }

  /** @throws WalError if the disk is full or the file cannot be created */
  async #createFile(path: string, header: Uint8Array): Promise<File> {
    for (let attempt = 0; ; attempt++) {
      try {
        const file = await this.#fs.open(path, 'create');
        try {
          // A file that is longer than one header must have a valid one.
          if (file.encryption) await file.datasync();
          await file.write([header], 0);
          return file;
        } catch (error) {
          await file.close();
          await this.#fs.unlink(path).catch((failure) => {
            throw new CreationFailed(failure);
          });
          throw isNoSpace(error) ? error : new CreationFailed(error);
        }
      } catch (error) {
        if (error instanceof CreationFailed) throw error.cause;
        // A truncation whose rename failed has left its file.
        const isLeftover = error instanceof IoError && error.code === 'IO_EXISTS' && path.endsWith('.spare');
        if (isLeftover && attempt === 0) {
          await this.#fs.unlink(path).catch((failure: unknown) => Promise.reject(asWalError(failure)));
          continue;
        }
        if (!isNoSpace(error) || attempt > 0) throw asWalError(error);
        await this.trim();
      }
    }
  }

  /** Durably removes a partly written group, so that a crash cannot revive it after the data that replaces it. */
  #rollBack(segment: Segment, file: ActiveSegment): Promise<void> {
    return this.#syncExclusive(async () => {
      await file.trim(segment.endOffset);
      await this.#datasync(file);
      this.synced = segmentEnd(segment);
    });
  }

  /** Handles a failed write. Resolves if the disk was full and removing the spares freed space; otherwise throws. */
  async #makeSpace(segment: Segment, file: ActiveSegment, error: unknown): Promise<void> {
    if (!isNoSpace(error)) throw error;
    await this.#rollBack(segment, file);
    // Other bytes at the failed offset would reuse the key stream.
    if (file.encryptedEnd > segment.endOffset) this.#complete = true;
    if (!(await this.#spares.clear())) throw asWalError(error);
    if (this.#complete) throw new SegmentSealed();
  }

  async #removeLeftovers(): Promise<void> {
    for (let oldest = this.#leftovers[0]; oldest; oldest = this.#leftovers[0]) {
      await this.#spares.retire(oldest);
      this.#leftovers.shift();
      this.#namesSettled = false;
    }
    await this.#settleNames();
  }

  /** Syncs the directory if a file removal, from this or an earlier attempt, is not durable yet. */
  async #settleNames(): Promise<void> {
    if (this.#namesSettled) return;
    await this.#fs.syncDir(this.#dir);
    this.#namesSettled = true;
    this.#spares.settle();
  }
}

/** A failed write has sealed an encrypted segment, and space has been freed since. The next segment may take it. */
export class SegmentSealed extends Error {}

/** Wraps a failure between creating a file and writing its header, after which the state on disk is unknown. */
class CreationFailed {
  readonly cause: unknown;

  constructor(cause: unknown) {
    this.cause = cause;
  }
}

async function openFile(fs: FileSystem, path: string, mode: OpenMode): Promise<File> {
  try {
    return await fs.open(path, mode);
  } catch (error) {
    throw asWalError(error);
  }
}
