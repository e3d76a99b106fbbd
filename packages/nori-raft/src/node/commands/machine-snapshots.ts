import { Buffer } from 'node:buffer';
import { crc32c } from 'nori-io';
import { RaftError } from '../../errors.js';
import type { Mark } from '../../multi/ports.js';
import { isBytes } from '../../realms.js';
import { type Machine, messageOf } from '../machine.js';
import type { StoredState } from '../replicated-state.js';
import { withTrailer } from '../storage/checked-file.js';
import type { NodeDirectory } from '../storage/node-directory.js';
import type { SnapshotFile } from '../storage/snapshot-store.js';
import { decodeValue, encodeState } from '../values.js';

/** The log before the first snapshot. */
const INTERVAL_BYTES_MIN = 1024;
/** A larger state is not encoded again to check `restore`. */
const CHECKED_BYTES_MAX = 16 * 1024 * 1024;

/** Moves the application's state into snapshot files and back. One snapshot is written at a time. */
export class MachineSnapshots {
  /** Set while the state must not change, because a snapshot is reading it. */
  pause: Promise<void> | undefined;
  /** Why the last snapshot failed; undefined if it was stored. */
  problem: string | undefined;
  readonly #machine: Machine;
  readonly #directory: NodeDirectory;
  readonly #everyBytes: number;
  readonly #warn: (message: string) => void;
  #writing: Promise<void> | undefined;
  #isCancelled = false;
  /** A snapshot became due while the previous one was being written. */
  #isOverdue = false;

  constructor(machine: Machine, directory: NodeDirectory, everyBytes: number, warn: (message: string) => void) {
    this.#machine = machine;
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
      // A Node.js stream can fail before it is read. The iteration then reports that error.
      (stream as NodeStream)?.on?.('error', () => {});
      const content = stream === undefined ? [encodeState(value)] : this.#bytesOf(stream, resume);
      if (stream === undefined) resume();
      await snapshots.commit(await snapshots.stage(withTrailer(content, { mark, state, isStream: !!stream })));
      this.problem = undefined;
    } finally {
      resume();
      (stream as NodeStream)?.destroy?.();
    }
  }

  async *#bytesOf(stream: AsyncIterable<unknown>, onEnd: () => void): AsyncGenerator<Uint8Array> {
    for await (const chunk of stream) {
      if (this.#isCancelled) throw new Error('it was cancelled');
      if (typeof chunk === 'string') yield Buffer.from(chunk);
      else if (isBytes(chunk)) yield chunk;
      else throw new TypeError('the stream of snapshot() must yield bytes or strings');
    }
    onEnd();
  }

  /** Resolves once no snapshot is being written. */
  async cancel(): Promise<void> {
    this.#isCancelled = true;
    await this.#writing;
    this.#isCancelled = false;
  }

  /** Gives the machine the latest snapshot, which must have been verified. */
  async restore(): Promise<void> {
    const directory = this.#directory;
    const file = directory.snapshots.latest!;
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
    if (bytes.length > CHECKED_BYTES_MAX) return;
    const again = await this.#machine.snapshot(() => {});
    if (isStream(again)) (again as NodeStream)?.destroy?.();
    else if (crc32c(encodeState(again)) !== file.contentChecksum) {
      this.#warn(
        'After restore(), snapshot() returns something other than what was restored. Unless you have changed the ' +
          "snapshot's format, this node's state is wrong: restore() must replace all of it. Fix that, and restart.",
      );
    }
  }
}

type NodeStream = { on?(event: 'error', listener: () => void): void; destroy?(): void } | undefined;

function isStream(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value;
}
