// The log of one replica on its simulated disk. The file `log` is a sequence of records (record-codec.ts), one per
// Ready. On compaction and at each start, the whole state is rewritten as one record:
//
//   write log.new ──▶ sync ──▶ rename to log ──▶ sync the directory
//
// So everything recovered becomes durable, including data that the previous process had not synced. Any disk error ends
// the process, because the disk's contents are unknown after a failed sync.
import type { DiskCompletion, DiskResult, SimulatedDisk } from 'nori-testkit';
import { entryBytes } from '../../src/entry-size.js';
import type { AppendToken, Entry, LogReader, Message, Snapshot } from '../../src/index.js';
import { LogImage, type LogRecord, NO_CONFIG } from './log-image.js';
import { encodeRecord, type RecoveredLog, recoverLog } from './record-codec.js';

const FILE = 'log';
const NEW_FILE = 'log.new';

/** A write to the log, for one Ready or one local snapshot. */
export interface Append {
  readonly record: LogRecord | undefined;
  /** Whether the write must be synced before it is reported complete. */
  readonly mustSync: boolean;
  readonly token: AppendToken | undefined;
  readonly afterAppend: readonly Message[];
  reported: boolean;
}

/** Crash points: places where the simulation can kill the process. */
export type PersistPoint =
  'before-write' | 'after-write' | 'after-sync' | 'amid-send' | 'before-rename' | 'after-rename';

/** The callbacks of the log. */
export interface LogOwner {
  /** The log is ready to be read and appended to. */
  opened(): void;
  /** Reported in the order of {@link LogStorage.append}. */
  appended(append: Append): void;
  /** The disk failed: end the process. */
  failed(): void;
  /** Called at a crash point. Returns whether the process died there. */
  reach(point: PersistPoint): boolean;
  /** Another record has become durable. */
  becameDurable(record: LogRecord): void;
}

/** The log's behaviour, derived from the seed. */
export interface LogStorageOptions {
  /** Records that need no sync wait for the next that does. */
  readonly lazy: boolean;
  /** The core can read entries as soon as they are appended, before they are durable. */
  readonly readsEarly: boolean;
}

type State = 'closed' | 'idle' | 'writing' | 'syncing' | 'rewriting' | 'rewrite-syncing' | 'renaming';

const NO_ENTRIES: readonly Entry[] = [];

export class LogStorage implements LogReader {
  /** The contents that the core may read. */
  readonly image: LogImage;
  /** The sequence number of the last durable record. */
  durableSequence: number;
  /** Makes the snapshot temporarily unavailable. */
  snapshotWithheld = false;
  readonly #disk: SimulatedDisk;
  readonly #owner: LogOwner;
  readonly #options: LogStorageOptions;
  #state: State = 'closed';
  #queue: Append[] = [];
  #writing: Append[] = [];
  #sequence: number;
  #checksum = 0;
  #end = 0;
  #durableTo = 0;
  #rewriteDue = false;
  #busySinceMs = 0;
  /** The durable contents, which a rewrite stores. */
  readonly #durable: LogImage;

  /** @param recovered the contents recovered from the disk */
  constructor(disk: SimulatedDisk, owner: LogOwner, recovered: RecoveredLog, options: LogStorageOptions) {
    this.#disk = disk;
    this.#owner = owner;
    this.#options = options;
    this.image = recovered.image;
    this.#durable = LogImage.from(recovered.image.toRecord());
    this.#sequence = recovered.sequence;
    this.durableSequence = recovered.sequence;
  }

  /** Recovers a disk's log, or returns undefined if the disk is blank. @throws LogCorruptError */
  static recover(disk: SimulatedDisk): RecoveredLog | undefined {
    const bytes = disk.read(FILE);
    return bytes === undefined ? undefined : recoverLog(bytes);
  }

  /** Recovers only the durable data, as after a power failure. Undefined if there is none. @throws LogCorruptError */
  static recoverDurable(disk: SimulatedDisk): RecoveredLog | undefined {
    const bytes = disk.readDurable(FILE);
    return bytes === undefined ? undefined : recoverLog(bytes);
  }

  /** Starts rewriting the recovered state, and calls `opened` when done. */
  open(nowMs: number): void {
    this.#rewrite(nowMs);
  }

  // LogReader.

  initialState() {
    const { hardState, snapshot } = this.image;
    return { hardState, config: snapshot === undefined ? NO_CONFIG : snapshot.config };
  }

  firstIndex(): number {
    return this.image.baseIndex + 1;
  }

  lastIndex(): number {
    return this.image.lastIndex;
  }

  term(index: number): number | undefined {
    return this.image.term(index);
  }

  entries(from: number, to: number, bytesMax: number): readonly Entry[] | undefined {
    const { baseIndex, entries } = this.image;
    const start = from - baseIndex - 1;
    if (start < 0) return undefined;
    const end = Math.min(to - baseIndex - 1, entries.length);
    if (start >= end) return NO_ENTRIES;
    let bytes = entryBytes(entries[start]!);
    let last = start + 1;
    for (; last < end; last++) {
      bytes += entryBytes(entries[last]!);
      if (bytes > bytesMax) break;
    }
    return entries.slice(start, last);
  }

  snapshot(): Snapshot | undefined {
    return this.snapshotWithheld ? undefined : this.image.snapshot;
  }

  // Writing.

  /** Stores a Ready's write. Reports it at once if there is nothing to wait for. */
  append(nowMs: number, append: Append): void {
    if (this.#options.readsEarly && append.record !== undefined) this.image.apply(append.record);
    if (append.record !== undefined) this.#queue.push(append);
    else if (this.#isQuiet) this.#report(append);
    else this.#queue.push(append);
    this.#reportLazy();
    this.#flush(nowMs);
  }

  /** Drops the entries up to and including `index`, which a durable snapshot covers. */
  compact(nowMs: number, index: number): void {
    this.image.compactTo(index);
    this.#durable.compactTo(index);
    this.#rewriteDue = true;
    this.#flush(nowMs);
  }

  /** When the disk operation in flight started, if there is one. */
  get busySinceMs(): number | undefined {
    return this.#state === 'idle' || this.#state === 'closed' ? undefined : this.#busySinceMs;
  }

  /** Handles a disk completion. */
  completed(nowMs: number, { tag }: DiskCompletion, result: DiskResult): void {
    if (result === 'error') {
      this.#owner.failed();
      return;
    }
    if (tag !== this.#tag) return;
    switch (this.#state) {
      case 'writing':
        if (this.#owner.reach('after-write')) return;
        this.#advance(nowMs, 'syncing');
        this.#disk.sync(nowMs, FILE, this.#tag);
        return;
      case 'syncing':
        this.#durableTo = this.#end;
        this.#finishFlush(nowMs);
        return;
      case 'rewriting':
        this.#advance(nowMs, 'rewrite-syncing');
        this.#disk.sync(nowMs, NEW_FILE, this.#tag);
        return;
      case 'rewrite-syncing':
        if (this.#owner.reach('before-rename')) return;
        this.#disk.rename(NEW_FILE, FILE);
        if (this.#owner.reach('after-rename')) return;
        this.#advance(nowMs, 'renaming');
        this.#disk.syncDirectory(nowMs, this.#tag);
        return;
      case 'renaming':
        this.#finishRewrite(nowMs);
        return;
      default:
        throw new Error(`Nothing was asked of the disk in state ${this.#state}.`);
    }
  }

  #tag = 0;

  #advance(nowMs: number, state: State): void {
    this.#state = state;
    this.#tag++;
    this.#busySinceMs = nowMs;
  }

  get #isQuiet(): boolean {
    return this.#state === 'idle' && this.#queue.length === 0;
  }

  /** With nothing in flight, reports records that need no sync as complete. They go out with the next write. */
  #reportLazy(): void {
    for (let i = 0; i < this.#queue.length && this.#state === 'idle'; i++) {
      const append = this.#queue[i]!;
      if (this.#needsWrite(append)) return;
      if (append.reported) continue;
      this.#show(append);
      this.#report(append);
    }
  }

  #needsWrite({ mustSync, record }: Append): boolean {
    return mustSync || (record !== undefined && !this.#options.lazy);
  }

  /** Writes the lazy records that have waited too long. */
  flushLazy(nowMs: number): void {
    this.#flush(nowMs, true);
  }

  #flush(nowMs: number, all = false): void {
    if (this.#state !== 'idle' || (all && this.#queue.length === 0)) return;
    if (this.#rewriteDue) {
      this.#rewrite(nowMs);
      return;
    }
    if (!all && !this.#queue.some((append) => this.#needsWrite(append))) return;
    this.#writing = this.#queue;
    this.#queue = [];
    const parts: Uint8Array[] = [];
    let length = 0;
    for (const { record } of this.#writing) {
      if (record === undefined) continue;
      const bytes = this.#encode(record);
      parts.push(bytes);
      length += bytes.length;
    }
    if (this.#owner.reach('before-write')) return;
    this.#advance(nowMs, 'writing');
    this.#disk.write(nowMs, FILE, this.#end, joined(parts, length), this.#tag);
    this.#end += length;
  }

  #encode(record: LogRecord): Uint8Array {
    const place = { previousChecksum: this.#checksum, sequence: ++this.#sequence, durableTo: this.#durableTo };
    const { bytes, checksum } = encodeRecord(record, place);
    this.#checksum = checksum;
    return bytes;
  }

  #finishFlush(nowMs: number): void {
    const written = this.#writing;
    this.#writing = [];
    this.durableSequence = this.#sequence;
    for (const { record } of written) {
      if (record === undefined) continue;
      this.#durable.apply(record);
      this.#owner.becameDurable(record);
    }
    this.#state = 'idle';
    if (this.#owner.reach('after-sync')) return;
    // A report may cause new appends. Those wait until all of these reports are delivered.
    this.#state = 'syncing';
    for (const append of written) {
      this.#show(append);
      if (!append.reported) this.#report(append);
      if (this.#isDead) return;
    }
    this.#state = 'idle';
    this.#reportLazy();
    this.#flush(nowMs);
  }

  /** The process died during a callback. */
  get #isDead(): boolean {
    return this.#state === 'closed';
  }

  /** Stops all reports, because the process has died. */
  close(): void {
    this.#state = 'closed';
  }

  #show(append: Append): void {
    if (!this.#options.readsEarly && !append.reported && append.record !== undefined) this.image.apply(append.record);
  }

  #report(append: Append): void {
    append.reported = true;
    this.#owner.appended(append);
  }

  #rewrite(nowMs: number): void {
    this.#rewriteDue = false;
    this.#checksum = 0;
    this.#durableTo = 0;
    const bytes = this.#encode(this.#durable.toRecord());
    this.#end = bytes.length;
    this.#disk.remove(NEW_FILE);
    this.#advance(nowMs, 'rewriting');
    this.#disk.write(nowMs, NEW_FILE, 0, bytes, this.#tag);
  }

  #finishRewrite(nowMs: number): void {
    this.#durableTo = this.#end;
    this.durableSequence = this.#sequence;
    this.#state = 'idle';
    if (!this.#opened) {
      this.#opened = true;
      this.#owner.opened();
    }
    if (this.#isDead) return;
    this.#reportLazy();
    this.#flush(nowMs);
  }

  #opened = false;
}

function joined(parts: readonly Uint8Array[], length: number): Uint8Array {
  if (parts.length === 1) return parts[0]!;
  const out = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}
