import { Buffer } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import { RaftError } from '../../errors.js';
import type { Mark } from '../../multi/ports.js';
import { isBytes } from '../../realms.js';
import { type Machine, messageOf } from '../machine.js';
import type { StoredState } from '../replicated-state.js';
import { withTrailer } from '../storage/checked-file.js';
import type { NodeDirectory } from '../storage/node-directory.js';
import type { SnapshotFile, SnapshotMeta } from '../storage/snapshot-store.js';
import { decodeValue, encodeState } from '../values.js';

/** The log before the first snapshot. */
const INTERVAL_BYTES_MIN = 1024;

/** Moves the application's state into snapshot files and back. One snapshot is written at a time. */
export class MachineSnapshots {
  /** Set while the state must not change, because a snapshot is reading it. */
  pause: Promise<void> | undefined;
  /** Why the last snapshot failed; undefined if it was stored. */
  problem: string | undefined;
  readonly #machine: Machine;
  readonly #directory: NodeDirectory;
  readonly #version: number;
  readonly #everyBytes: number;
  readonly #warn: (message: string) => void;
  #writing: Promise<void> | undefined;
  #stream: NodeStream;
  #isCancelled = false;
  /** A snapshot became due while the previous one was being written. */
  #isOverdue = false;

  constructor(machine: Machine, directory: NodeDirectory, everyBytes: number, warn: (message: string) => void) {
    this.#machine = machine;
    this.#version = machine.snapshotVersion ?? 0;
    this.#directory = directory;
    this.#everyBytes = everyBytes;
    this.#warn = warn;
  }

  /**
   * Whether a snapshot follows the entry that took the log's total size from `fromBytes` to `toBytes`. The interval
   * doubles up to its setting, so a faulty `snapshot` or `restore` shows during development. It also grows with the
   * state, so snapshots cost a bounded multiple of the log's writes.
   */
  isDue(fromBytes: number, toBytes: number): boolean {
    const stateBytes = this.#directory.snapshots.latest?.contentBytes ?? 0;
    const bytes = Math.max(INTERVAL_BYTES_MIN, stateBytes, Math.min(toBytes, this.#everyBytes));
    const interval = 2 ** Math.floor(Math.log2(bytes));
    if (Math.floor(toBytes / interval) > Math.floor(fromBytes / interval)) return true;
    return this.#isOverdue && this.#writing === undefined && toBytes - this.#storedLogBytes >= interval;
  }

  get #storedLogBytes(): number {
    return this.#directory.snapshots.latest?.meta.state.logBytes ?? 0;
  }

  /** Starts a snapshot in the background. Its failure loses nothing, because the log is then kept. */
  start(mark: Mark, state: StoredState): void {
    this.#isOverdue = this.#writing !== undefined;
    if (this.#isOverdue) return;
    this.#writing = this.write(mark, state)
      .catch((error: unknown) => {
        if (this.#isCancelled) return;
        this.problem = `A snapshot failed: ${messageOf(error)}. The log grows until one succeeds.`;
        this.#warn(this.problem);
      })
      .finally(() => {
        this.#writing = undefined;
      });
  }

  /** Stores the machine's current state. */
  async write(mark: Mark, state: StoredState): Promise<void> {
    const { snapshots } = this.#directory;
    let resume!: () => void;
    const pause = new Promise<void>((resolve) => {
      resume = () => {
        if (this.pause === pause) this.pause = undefined;
        resolve();
      };
    });
    this.pause = pause;
    let stream: AsyncIterable<unknown> | undefined;
    try {
      const value = await this.#machine.snapshot(resume);
      if (value === undefined) throw new TypeError('snapshot() returned undefined instead of the state');
      if (isStream(value)) stream = value;
      this.#stream = stream as NodeStream;
      // A Node.js stream can fail before it is read. The iteration then reports that error.
      this.#stream?.on?.('error', () => {});
      const content = stream === undefined ? [encodeState(value)] : this.#bytesOf(stream, resume);
      if (stream === undefined) resume();
      const meta: SnapshotMeta = { mark, state, isStream: stream !== undefined, machineVersion: this.#version };
      await snapshots.commit(await snapshots.stage(withTrailer(content, meta)));
      this.problem = undefined;
    } finally {
      resume();
      this.#stream?.destroy?.();
      this.#stream = undefined;
    }
  }

  async *#bytesOf(stream: AsyncIterable<unknown>, onEnd: () => void): AsyncGenerator<Uint8Array> {
    // The first half of a character that continues in the next string.
    let half = '';
    for await (const chunk of stream) {
      if (this.#isCancelled) throw new Error('it was cancelled');
      if (typeof chunk === 'string') {
        const text = half + chunk;
        half = /[\uD800-\uDBFF]/.test(text.slice(-1)) ? text.slice(-1) : '';
        yield utf8(text.slice(0, text.length - half.length));
      } else if (isBytes(chunk) && half === '') yield chunk;
      else throw new TypeError('the stream of snapshot() must yield bytes or well-formed strings');
    }
    yield utf8(half);
    onEnd();
  }

  /** Resolves once no snapshot is being written. */
  async cancel(): Promise<void> {
    this.#isCancelled = true;
    this.#stream?.destroy?.();
    await this.#writing;
    this.#isCancelled = false;
  }

  /** Gives the machine the latest snapshot, which must have been verified. */
  async restore(): Promise<void> {
    const directory = this.#directory;
    const file = directory.snapshots.latest!;
    if (file.meta.machineVersion > this.#version) {
      const message = `${file.path} needs machine.snapshotVersion ${file.meta.machineVersion}. Run the newer code.`;
      throw new RaftError('RAFT_UNSUPPORTED_FORMAT', message);
    }
    if (this.#machine.appliedIndex !== undefined) await directory.updateIdentity({ isRestoring: true });
    try {
      await (file.meta.isStream ? this.#restoreStream(file) : this.#restoreValue(file));
    } catch (error) {
      const message = `restore() failed for ${file.path}: ${messageOf(error)}. Fix the cause, and restart the node.`;
      throw new RaftError('RAFT_GROUP_FAILED', message, 0, error);
    }
    if (directory.identity!.isRestoring) await directory.updateIdentity({ isRestoring: false });
  }

  async #restoreStream(file: SnapshotFile): Promise<void> {
    const content = this.#directory.snapshots.content(file);
    let readBytes = 0;
    async function* counted(): AsyncGenerator<Uint8Array> {
      for await (const chunk of content) {
        readBytes += chunk.length;
        yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
      }
    }
    try {
      await this.#machine.restore(counted(), file.meta.state.commands);
      if (readBytes < file.contentBytes) throw new Error('it returned before it had read the whole stream');
    } finally {
      await content.return(undefined);
    }
  }

  async #restoreValue(file: SnapshotFile): Promise<void> {
    const bytes = new Uint8Array(file.contentBytes);
    let at = 0;
    for await (const chunk of this.#directory.snapshots.content(file)) {
      bytes.set(chunk, at);
      at += chunk.length;
    }
    await this.#machine.restore(decodeValue(bytes), file.meta.state.commands);
    if (file.meta.machineVersion !== this.#version) return;
    // Otherwise the next snapshot would make the loss permanent.
    const again = await this.#machine.snapshot(() => {});
    if (!isStream(again) && isSameValue(bytes, encodeState(again))) return;
    throw new Error(
      'snapshot() then returns another value. restore() must replace the whole state. If you have changed the ' +
        'format of snapshots on purpose, raise machine.snapshotVersion',
    );
  }
}

/** The order of keys may differ. */
function isSameValue(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0 || isDeepStrictEqual(decodeValue(a), decodeValue(b));
}

function utf8(text: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text))
    throw new TypeError('the stream of snapshot() has a lone surrogate, which UTF-8 lacks');
  return Buffer.from(text);
}

type NodeStream = { on?(event: 'error', listener: () => void): void; destroy?(): void } | undefined;

function isStream(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value;
}
