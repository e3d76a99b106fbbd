import { Buffer } from 'node:buffer';
import { crc32c } from 'nori-io';
import { EMPTY_CONFIG } from '../../core/membership.js';
import { RaftError } from '../../errors.js';
import type { Mark } from '../../multi/ports.js';
import { isPromise } from '../../realms.js';
import { type Machine, messageOf } from '../machine.js';
import type { StateChecksum } from '../messages.js';
import type { NodeSettings } from '../options.js';
import { EMPTY_STATE, type StoredState } from '../replicated-state.js';
import { discard, renameDurably, writeFile } from '../storage/checked-file.js';
import type { NodeDirectory } from '../storage/node-directory.js';
import { type SnapshotFile, type SnapshotMeta, snapshotBytes } from '../storage/snapshot-store.js';
import { decodeValue, decodeValues, isSameValue } from '../values.js';
import { type Content, contentOfStream, contentOfValue, isStream } from './state-content.js';

/** The log before the first snapshot. */
const INTERVAL_BYTES_MIN = 1024;
/** Members do not all read a state of this size at the same entry, because commands wait meanwhile. */
export const LARGE_STATE_BYTES = 1024 * 1024;
const CHECKSUMS_MAX = 4;
const NO_MARK: Mark = { term: 0, index: 0, config: EMPTY_CONFIG };
/** A state that a new format leaves below this share of its size may have lost data. */
const SHRUNK_SHARE = 0.9;

export class UndefinedState extends TypeError {}

/** Moves the application's state into snapshot files and back. It reads one snapshot of the machine at a time. */
export class MachineSnapshots {
  /** Set while the state must not change, because a snapshot is reading it. */
  pause: Promise<void> | undefined;
  /** Why the last snapshot failed; undefined if it was stored. */
  problem: string | undefined;
  failures = 0;
  /** The duration of the last check, and of the last restore. */
  checkMs = 0;
  restoreMs = 0;
  /** The snapshot or the check in progress. It never rejects. */
  task: Promise<void> | undefined;
  readonly version: number;
  readonly applyVersion: number;
  readonly #settings: NodeSettings;
  readonly #machine: Machine;
  readonly #directory: NodeDirectory;
  readonly #warn: (message: string) => void;
  #checksums: StateChecksum[] = [];
  #checkedBytes = 0;
  #streamsBytes = false;
  #stream: NodeStream;
  #isCancelled = false;
  #isEnded = false;
  /** A snapshot became due while the previous one was being written. */
  #isOverdue = false;
  #wasSynchronous = false;

  constructor(settings: NodeSettings, machine: Machine, directory: NodeDirectory, warn: (message: string) => void) {
    this.#settings = settings;
    this.#machine = machine;
    this.version = machine.snapshotVersion ?? 0;
    this.applyVersion = machine.applyVersion ?? 0;
    this.#directory = directory;
    this.#warn = warn;
  }

  /** The size of the state when it was last read. */
  get stateBytes(): number {
    return this.#checkedBytes || (this.#directory.snapshots.latest?.contentBytes ?? 0);
  }

  /** Whether checksums tell anything. The files of a machine with its own disk differ for equal states. */
  get isComparable(): boolean {
    const { latest } = this.#directory.snapshots;
    return latest !== undefined && (this.#compares(hasValues(latest.meta)) || latest.contentBytes === 0);
  }

  #compares(isValues: boolean): boolean {
    return isValues || this.#machine.appliedIndex === undefined;
  }

  /** Whether the machine streams its own bytes, which may differ for equal states. */
  get streamsBytes(): boolean {
    return this.#streamsBytes;
  }

  /** Whether the state is one value, and the last call of `snapshot` has returned no promise. */
  get isSynchronous(): boolean {
    return this.#wasSynchronous;
  }

  /** Of the latest snapshots and checks, oldest first. */
  get checksums(): readonly StateChecksum[] {
    return this.#checksums;
  }

  /**
   * Whether a snapshot follows the entry that took the log's total size from `fromBytes` to `toBytes`. The interval
   * doubles up to its setting, so a faulty `snapshot` or `restore` shows during development. It also grows with the
   * state, so snapshots cost a bounded multiple of the log's writes.
   * @param phase from 0 to 1: this member's place within the interval, if the state is large
   */
  isDue(fromBytes: number, toBytes: number, phase: number): boolean {
    const { stateBytes } = this;
    const bytes = Math.max(INTERVAL_BYTES_MIN, stateBytes, Math.min(toBytes, this.#settings.snapshotEveryBytes));
    const interval = 2 ** Math.floor(Math.log2(bytes));
    const shift = stateBytes > LARGE_STATE_BYTES ? phase : 0;
    if (Math.floor(toBytes / interval - shift) > Math.floor(fromBytes / interval - shift)) return true;
    // A growing interval can also skip this member's place.
    const intervals = this.#isOverdue ? 1 : 2;
    const isRetrying = this.problem !== undefined && !this.#isOverdue;
    return this.task === undefined && !isRetrying && toBytes - this.#storedLogBytes >= intervals * interval;
  }

  get #storedLogBytes(): number {
    return this.#directory.snapshots.latest?.meta.state.logBytes ?? 0;
  }

  /** Starts a snapshot in the background. Its failure loses nothing, because the log is then kept. */
  start(mark: Mark, state: StoredState): void {
    this.#isOverdue = this.task !== undefined;
    if (this.#isOverdue) return;
    this.#run(this.write(mark, state), (error) => {
      this.failures++;
      this.problem = `A snapshot failed: ${messageOf(error)}. The log grows until one succeeds.`;
      this.#warn(this.problem);
    });
  }

  /** Starts to compute the checksum of the state, unless the machine is busy. A snapshot reports any failure. */
  check(index: number, commands: number): void {
    if (this.task !== undefined || !this.isComparable) return;
    const { clock } = this.#settings;
    const startMs = clock.monotonic();
    const checking = this.read(measure).then(({ kind, bytes, checksum }) => {
      this.checkMs = clock.monotonic() - startMs;
      this.#checkedBytes = bytes;
      this.#streamsBytes = kind === 'bytes' && bytes > 0;
      if (this.#compares(!this.#streamsBytes)) this.#addChecksum([index, commands, this.version, checksum]);
    });
    this.#run(checking, () => {});
  }

  #run(work: Promise<void>, onError: (error: unknown) => void): void {
    this.task = work
      .catch((error: unknown) => {
        if (!this.#isCancelled) onError(error);
      })
      .finally(() => {
        this.task = undefined;
      });
  }

  #addChecksum(checksum: StateChecksum): void {
    this.#checksums = [...this.#checksums.filter(([index]) => index < checksum[0]), checksum].slice(-CHECKSUMS_MAX);
  }

  /** The latest file has changed. */
  onLatest(): void {
    const { meta, contentBytes, contentChecksum } = this.#directory.snapshots.latest!;
    this.#checkedBytes = 0;
    this.#streamsBytes = !hasValues(meta) && contentBytes > 0;
    if (this.#compares(hasValues(meta)))
      this.#addChecksum([meta.mark.index, meta.state.commands, meta.machineVersion, contentChecksum]);
  }

  /** Stores the machine's current state. */
  async write(mark: Mark, state: StoredState): Promise<void> {
    const { snapshots } = this.#directory;
    const staged = await this.read((content) => snapshots.stage(this.#fileOf(content, mark, state)));
    if (this.#isCancelled) await snapshots.release(staged);
    this.#checkCancelled();
    await snapshots.commit(staged);
    this.onLatest();
    this.problem = undefined;
  }

  /** Stores the machine's current state in the format of a backup. */
  async saveAs(path: string): Promise<void> {
    const { fs } = this.#settings;
    await discard(fs, `${path}.tmp`);
    await this.read((content) => writeFile(fs, `${path}.tmp`, this.#fileOf(content, NO_MARK, EMPTY_STATE)));
    await renameDurably(fs, `${path}.tmp`, path);
  }

  #fileOf({ kind, chunks }: Content, mark: Mark, state: StoredState): ReturnType<typeof snapshotBytes> {
    const { version: machineVersion, applyVersion } = this;
    const isStreamed = kind !== 'value';
    const meta = { mark, state, isStream: isStreamed, hasValues: kind === 'values', machineVersion, applyVersion };
    return snapshotBytes(chunks, { ...meta, takenAtMs: Math.floor(this.#settings.clock.now()) });
  }

  /** Passes the machine's current state to `consume`. Commands wait until it is read, or the machine calls `resume`. */
  async read<T>(consume: (content: Content) => Promise<T>, onValue?: (value: unknown) => void): Promise<T> {
    const resume = this.#pauseCommands();
    const reader = { clock: this.#settings.clock, onEnd: resume, onValue, checkCancelled: this.#checkCancelled };
    let items: AsyncIterator<unknown> | undefined;
    try {
      const returned = this.#machine.snapshot(resume);
      this.#wasSynchronous = !isAsynchronous(returned) && !isStream(returned);
      const state = await returned;
      if (state === undefined) throw new UndefinedState('snapshot() returned undefined instead of the state');
      if (isStream(state)) {
        this.#stream = state as NodeStream;
        // A Node.js stream can fail before it is read. The iteration then reports that error.
        this.#stream?.on?.('error', () => {});
        items = state[Symbol.asyncIterator]();
      }
      this.#checkCancelled();
      const content = await (items === undefined ? contentOfValue(state, reader) : contentOfStream(items, reader));
      this.#checkCancelled();
      return await consume(content);
    } finally {
      this.#stream?.destroy?.();
      this.#stream = undefined;
      if (items !== undefined) await Promise.allSettled([items.return?.()]);
      resume();
    }
  }

  /** @returns a function that ends the pause */
  #pauseCommands(): () => void {
    const { promise: pause, resolve } = Promise.withResolvers<void>();
    this.pause = pause;
    return () => {
      if (this.pause === pause) this.pause = undefined;
      resolve();
    };
  }

  readonly #checkCancelled = (): void => {
    if (this.#isCancelled) throw new Error('it was cancelled');
  };

  /** Resolves once no snapshot is being written. @param isFinal also cancels all later ones */
  async cancel(isFinal: boolean): Promise<void> {
    this.#isCancelled = true;
    this.#isEnded ||= isFinal;
    this.#stream?.destroy?.();
    await this.task;
    this.#isCancelled = this.#isEnded;
  }

  /** Gives the machine the latest snapshot, which must have been verified. */
  async restore(): Promise<void> {
    const directory = this.#directory;
    const file = directory.snapshots.latest!;
    this.checkVersion(file, directory.kept.files.length > 0 ? ', or go back with RaftNode.rewind' : '');
    if (this.#machine.appliedIndex !== undefined) await directory.updateIdentity({ isRestoring: true });
    const startMs = this.#settings.clock.monotonic();
    try {
      const bytes = await (file.meta.isStream ? this.#restoreStream(file) : this.#restoreValue(file));
      await this.#checkRestored(file, bytes);
      this.restoreMs = this.#settings.clock.monotonic() - startMs;
    } catch (error) {
      const message = `restore() failed for ${file.path}: ${messageOf(error)}. Fix the cause, and restart the node.`;
      throw new RaftError('RAFT_GROUP_FAILED', message, 0, error);
    }
    if (directory.identity!.isRestoring) await directory.updateIdentity({ isRestoring: false });
  }

  /** @throws RaftError RAFT_UNSUPPORTED_FORMAT */
  checkVersion({ path, meta }: SnapshotFile, alternative = ''): void {
    if (meta.machineVersion <= this.version) return;
    const message = `${path} needs machine.snapshotVersion ${meta.machineVersion}. Run the newer code${alternative}.`;
    throw new RaftError('RAFT_UNSUPPORTED_FORMAT', message);
  }

  #callRestore(state: unknown, { state: { commands }, machineVersion }: SnapshotMeta): unknown {
    return this.#machine.restore(state, commands, machineVersion);
  }

  async #restoreStream(file: SnapshotFile): Promise<undefined> {
    const content = this.#directory.snapshots.content(file);
    let isRead = file.contentBytes === 0;
    async function* bytes(): AsyncGenerator<Uint8Array> {
      let readBytes = 0;
      for await (const chunk of content) {
        readBytes += chunk.length;
        isRead = readBytes >= file.contentBytes;
        yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
      }
    }
    async function* values(): AsyncGenerator<unknown> {
      yield* decodeValues(content);
      isRead = true;
    }
    try {
      await this.#callRestore(file.meta.hasValues ? values() : bytes(), file.meta);
      if (!isRead) throw new Error('it returned before it had read the whole stream');
    } finally {
      await content.return(undefined);
    }
  }

  async #restoreValue(file: SnapshotFile): Promise<Uint8Array> {
    const bytes = new Uint8Array(file.contentBytes);
    let at = 0;
    for await (const chunk of this.#directory.snapshots.content(file)) {
      bytes.set(chunk, at);
      at += chunk.length;
    }
    await this.#callRestore(decodeValue(bytes), file.meta);
    return bytes;
  }

  /** Otherwise the next snapshot would make a loss permanent. @param value the content of a file with one value */
  async #checkRestored(file: SnapshotFile, value: Uint8Array | undefined): Promise<void> {
    const { path, meta, contentBytes, contentChecksum } = file;
    const isOlder = meta.machineVersion < this.version;
    if (value !== undefined && !isOlder) {
      const isSame = async ({ kind, chunks }: Content): Promise<boolean> =>
        kind === 'value' && isSameValue(value, Buffer.concat([...(chunks as Iterable<Uint8Array>)]));
      if (await this.read(isSame)) return;
      throw new Error(
        'snapshot() then returns another value. restore() must replace the whole state. If you have changed the ' +
          'format of snapshots on purpose, raise machine.snapshotVersion, and convert older ones in restore(), whose ' +
          'third argument is their version',
      );
    }
    if (!isOlder && !meta.hasValues) return;
    const { bytes, checksum } = await this.read(measure);
    if (isOlder ? bytes >= SHRUNK_SHARE * contentBytes : checksum === contentChecksum) return;
    const finding = isOlder
      ? `The state has shrunk from ${contentBytes} to ${bytes} bytes when restore() read ${path}, of snapshotVersion ` +
        `${meta.machineVersion}. Check that it converts that version completely.`
      : `snapshot() yields different values than restore() has just read from ${path}. Check that restore() ` +
        'replaces the whole state, in the same order. A new format needs a higher machine.snapshotVersion.';
    await this.#directory.keep(file);
    this.#warn(`${finding} ${this.#directory.keepBefore(meta.state.commands + 1)}`);
  }
}

const hasValues = (meta: SnapshotMeta): boolean => !meta.isStream || meta.hasValues === true;

const isAsynchronous = (returned: unknown): boolean => returned != null && isPromise(returned);

async function measure({ kind, chunks }: Content): Promise<{ kind: Content['kind']; bytes: number; checksum: number }> {
  let bytes = 0;
  let checksum = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    checksum = crc32c(chunk, 0, chunk.length, checksum);
  }
  return { kind, bytes, checksum };
}

type NodeStream = { on?(event: 'error', listener: () => void): void; destroy?(): void } | undefined;
