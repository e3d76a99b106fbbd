import { EMPTY_CONFIG } from '../../core/membership.js';
import { corruptState, RaftError } from '../../errors.js';
import type { Mark, SnapshotSource, StagedSnapshot, StateMachine } from '../../multi/ports.js';
import { isBytes, isPromise } from '../../realms.js';
import type { Entry, EntryId } from '../../types.js';
import { type CommandCodec, type Machine, messageOf } from '../machine.js';
import type { MemberTable } from '../members.js';
import { type Batch, decodeEntry } from '../messages.js';
import type { NodeSettings } from '../options.js';
import { EMPTY_STATE, ReplicatedState } from '../replicated-state.js';
import { GROUP_ID, type NodeDirectory } from '../storage/node-directory.js';
import type { SnapshotFile } from '../storage/snapshot-store.js';
import { MachineSnapshots } from './machine-snapshots.js';

/** Applying yields to the event loop after this long, so that a slow machine does not delay heartbeats. */
const YIELD_AFTER_MS = 8;
/** About what the log stores for an entry besides its data. */
const ENTRY_OVERHEAD_BYTES = 32;

export interface RunnerListener {
  /** @param results one per item; a `CommandRejected` for a rejected command */
  onBatch(batch: Batch, results: readonly unknown[]): void;
  /** A snapshot from the leader has replaced the state. */
  onInstalled(): void;
  /** The members, the configuration or the term of the last applied entry have changed. */
  onChange(): void;
  warn(message: string): void;
}

/** By code, because a program may load two copies of the class. */
export const isRejection = (value: unknown): boolean =>
  (value as RaftError | undefined)?.code === 'RAFT_COMMAND_REJECTED' && (value as RaftError).name === 'RaftError';

/**
 * Runs the application's `Machine` as the `StateMachine` of a group.
 *
 * A `StateMachine` must store its state atomically with Raft's bookkeeping, which is easy to get wrong. Here the latest
 * snapshot file and the log after it always determine the state, and whatever the machine stores itself is a cache:
 *
 * 1. A start restores that snapshot, and the group replays the log. If the machine's own disk is at or past the
 *    snapshot, nothing is restored, and the replay skips the commands that it has.
 * 2. Each entry passes `ReplicatedState`, which drops duplicates. Its commands go to the machine one at a time.
 * 3. `MachineSnapshots` writes a new file from time to time. Only then may the log be compacted.
 * 4. A follower that lacks compacted entries receives that file, stores it, and restores it.
 */
export class MachineRunner implements StateMachine<undefined> {
  mark: Mark = { term: 0, index: 0, config: EMPTY_CONFIG };
  state = new ReplicatedState(EMPTY_STATE);
  /** Of the leader's snapshot that is being installed; 0: none. */
  restoringIndex = 0;
  readonly snapshots: MachineSnapshots;
  readonly #settings: NodeSettings;
  readonly #machine: Machine;
  readonly #codec: CommandCodec<unknown>;
  readonly #directory: NodeDirectory;
  readonly #listener: RunnerListener;
  /** The machine's own disk has the commands up to here. They must all be in the log that the start found. */
  #storedIndex = 0;
  #lastAtStart: EntryId = this.mark;
  /** From the start of an apply or an install until the state matches the mark again. */
  #isAheadOfMark = false;
  /** Set while an asynchronous `apply` or `restore` may have changed half of the state. */
  #queries: (() => void)[] | undefined;
  readonly #running = new Set<Promise<unknown>>();
  #busyMs = 0;
  #isChecking = false;
  #needsSnapshot = false;
  #isClosed = false;

  constructor(
    settings: NodeSettings,
    machine: Machine,
    codec: CommandCodec<unknown>,
    directory: NodeDirectory,
    listener: RunnerListener,
  ) {
    this.#settings = settings;
    this.#machine = machine;
    this.#codec = codec;
    this.#directory = directory;
    this.#listener = listener;
    this.snapshots = new MachineSnapshots(machine, directory, settings.snapshotEveryBytes, listener.warn);
  }

  /** Brings the machine to a state from which the log continues. */
  async start(): Promise<void> {
    const { identity, log, snapshots } = this.#directory;
    const { latest } = snapshots;
    this.#storedIndex = identity?.isRestoring ? 0 : await this.#readStoredIndex();
    if (latest !== undefined) {
      this.#adopt(latest);
      if (this.#storedIndex === 0 || this.#storedIndex < this.state.commands) {
        await snapshots.verify(latest);
        await this.snapshots.restore();
      }
    }
    if (log.storedGroups.length > 0) {
      const entries = log.log(GROUP_ID);
      this.#lastAtStart = { index: entries.lastIndex(), term: entries.term(entries.lastIndex())! };
    }
    this.#checkStoredIndex(this.mark.term, this.mark.index + 1);
  }

  async #readStoredIndex(): Promise<number> {
    const stored: unknown = await this.#machine.appliedIndex?.();
    const index = Number(stored ?? 0);
    if (Number.isSafeInteger(index) && index >= 0) return index;
    throw new RaftError('RAFT_MISUSE', `machine.appliedIndex() must return an integer, not this ${typeof stored}.`);
  }

  /** Refuses to skip commands from this entry on, if it is newer than the machine's disk can be. */
  #checkStoredIndex(term: number, index: number): void {
    if (this.state.commands >= this.#storedIndex) return;
    if (index <= this.#lastAtStart.index && term <= this.#lastAtStart.term) return;
    throw corruptState(
      `machine.appliedIndex() is ${this.#storedIndex}, but ${this.#settings.dir} has only ${this.state.commands} ` +
        "commands, so the machine's files do not belong to this directory.",
      "Correct the paths. If this node is being replaced, delete the machine's files too.",
    );
  }

  /** Stores the machine's present state as that of a new cluster. */
  async bootstrap(table: MemberTable): Promise<void> {
    const config = { ...EMPTY_CONFIG, voters: table.members.map(({ replicaId }) => replicaId) };
    await this.snapshots.write({ term: 1, index: 1, config }, { ...EMPTY_STATE, table });
    this.#adopt(this.#directory.snapshots.latest!);
  }

  #adopt({ meta }: SnapshotFile): void {
    this.mark = meta.mark;
    this.state = new ReplicatedState(meta.state);
  }

  apply(entries: readonly Entry[]): Promise<undefined[]> {
    this.#isAheadOfMark = true;
    return this.#track(this.#apply(entries));
  }

  async #apply(entries: readonly Entry[]): Promise<undefined[]> {
    const { state, snapshots } = this;
    const { clock } = this.#settings;
    let sinceMs = clock.monotonic() - this.#busyMs;
    for (const { term, index, data } of entries) {
      if (snapshots.pause !== undefined) await snapshots.pause;
      this.#checkStoredIndex(term, index);
      const { table, logBytes } = state;
      const entry = decodeEntry(data);
      const items = state.admit(entry);
      const results: unknown[] = [];
      for (const item of items ?? []) {
        if (this.#isClosed) return [];
        let result: unknown;
        if (!isBytes(item)) state.changeMembers(item);
        else if (++state.commands > this.#storedIndex) {
          try {
            result = this.#machine.apply(this.#codec.decode(item), state.commands);
            if (result != null && isPromise(result)) {
              this.#queries ??= [];
              result = await result;
            }
          } catch (error) {
            if (!isRejection(error)) throw applyFailed(state.commands, error);
            result = error;
          }
          this.#runQueries();
        }
        results.push(result);
        if (clock.monotonic() - sinceMs < YIELD_AFTER_MS) continue;
        await new Promise<void>((resolve) => clock.nextTurn(resolve));
        sinceMs = clock.monotonic();
      }
      if (items !== undefined) this.#listener.onBatch(entry as Batch, results);
      if (state.table !== table) this.#listener.onChange();
      state.logBytes += data.length + ENTRY_OVERHEAD_BYTES;
      if (snapshots.isDue(logBytes, state.logBytes)) this.#takeSnapshot({ term, index, config: this.mark.config });
    }
    this.#busyMs = clock.monotonic() - sinceMs;
    return entries.map(() => undefined);
  }

  #takeSnapshot(mark: Mark): void {
    // While the replay skips commands, the machine is ahead of the mark.
    if (this.#isClosed || this.state.commands < this.#storedIndex) return;
    this.#needsSnapshot = false;
    this.snapshots.start(mark, this.state.stored);
  }

  applied({ term, index, config }: Mark): void {
    this.#checkStoredIndex(term, index + 1);
    const hasChanged = term !== this.mark.term || config !== this.mark.config;
    this.mark = { term, index, config };
    this.#isAheadOfMark = false;
    if (this.#needsSnapshot) this.#takeSnapshot(this.mark);
    if (hasChanged) this.#listener.onChange();
  }

  /** The function of the machine for which commands are waiting. */
  get pendingCall(): string | undefined {
    if (this.snapshots.pause !== undefined) return 'snapshot()';
    if (this.restoringIndex > 0) return 'restore()';
    return this.#isAheadOfMark ? 'apply()' : undefined;
  }

  /** Calls `query`, which must not throw, between two commands. It is dropped if the machine fails. */
  betweenCommands(query: () => void): void {
    if (this.#queries === undefined) query();
    else this.#queries.push(query);
  }

  #runQueries(): void {
    const queries = this.#queries;
    if (queries === undefined) return;
    this.#queries = undefined;
    for (const query of queries) query();
  }

  durableIndex(): number {
    return this.#directory.snapshots.latest?.meta.mark.index ?? 0;
  }

  snapshot(): SnapshotSource {
    return this.#directory.snapshots.source();
  }

  /** After a failed transfer: replaces the latest snapshot if it is damaged, or no follower could ever catch up. */
  async checkSnapshot(): Promise<void> {
    const { snapshots } = this.#directory;
    const { latest } = snapshots;
    if (this.#isChecking || this.#isClosed || latest === undefined) return;
    this.#isChecking = true;
    try {
      await this.#track(snapshots.verify(latest));
    } catch (error) {
      if (latest !== snapshots.latest) return;
      const why = error instanceof RaftError ? error.diagnosis : `${messageOf(error)}.`;
      this.#listener.warn(`${why} This node writes a new snapshot. Check its disk.`);
      this.#requestSnapshot();
    } finally {
      this.#isChecking = false;
    }
  }

  retrySnapshot(): void {
    if (this.snapshots.problem !== undefined) this.#requestSnapshot();
  }

  #requestSnapshot(): void {
    this.#needsSnapshot = true;
    if (!this.#isAheadOfMark) this.#takeSnapshot(this.mark);
  }

  async stage(_mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<StagedSnapshot> {
    const { snapshots } = this.#directory;
    const staged = await this.#track(snapshots.stage(chunks));
    return { install: () => this.#track(this.#install(staged)), discard: () => snapshots.release(staged) };
  }

  async #install(staged: SnapshotFile): Promise<void> {
    this.#isAheadOfMark = true;
    this.restoringIndex = staged.meta.mark.index;
    await this.snapshots.cancel();
    await this.#directory.snapshots.commit(staged);
    this.#queries ??= [];
    await this.snapshots.restore();
    this.restoringIndex = 0;
    this.#storedIndex = 0;
    this.#adopt(staged);
    this.#isAheadOfMark = false;
    this.#runQueries();
    this.#listener.onInstalled();
    this.#listener.onChange();
  }

  #track<T>(work: Promise<T>): Promise<T> {
    const forget = (): boolean => this.#running.delete(work);
    this.#running.add(work);
    work.then(forget, forget);
    return work;
  }

  /** Call it once the group has ended. Resolves when nothing uses the machine or the snapshot files any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.snapshots.cancel(), ...this.#running]);
  }
}

function applyFailed(index: number, cause: unknown): RaftError {
  const message =
    `apply() failed at command ${index}: ${messageOf(cause)}. The command is committed, so every member with this ` +
    'fault stops there. Fix the cause and restart, and keep the directory. If a member has got past it, the ' +
    'fixed code must do what that one did. Otherwise it may also refuse the command by throwing CommandRejected.';
  return new RaftError('RAFT_GROUP_FAILED', message, 0, cause);
}
