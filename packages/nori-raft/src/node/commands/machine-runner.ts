import { Buffer } from 'node:buffer';
import { crc32c } from 'nori-io';
import { EMPTY_CONFIG } from '../../core/membership.js';
import { corruptState, RaftError } from '../../errors.js';
import type { Mark, SnapshotSource, StagedSnapshot, StateMachine } from '../../multi/ports.js';
import { isBytes, isPromise } from '../../realms.js';
import type { Entry, EntryId } from '../../types.js';
import { AppliedHistory } from '../checks/applied-history.js';
import { LAST_TESTED_COMMAND, RestoreTest } from '../checks/restore-test.js';
import { type CommandCodec, isRejection, type Machine, messageOf } from '../machine.js';
import { FIRST_REPLICA_ID, type MemberChange } from '../members.js';
import { type Batch, type BatchItem, decodeEntry, type StateCheck } from '../messages.js';
import type { NodeSettings } from '../options.js';
import { EMPTY_STATE, ReplicatedState } from '../replicated-state.js';
import { GROUP_ID, type NodeDirectory } from '../storage/node-directory.js';
import type { SnapshotFile } from '../storage/snapshot-store.js';
import { LARGE_STATE_BYTES, MachineSnapshots } from './machine-snapshots.js';
import { readStoredIndex, saveBeforeRewind, unconvertedWarning } from './own-disk.js';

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
  onApplied(): void;
  /** Throws if the state must not leave this node. */
  checkServing(): void;
  warn(message: string): void;
}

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
 * 5. A graceful stop writes a last file, so that the next start, perhaps with other code, replays nothing.
 */
export class MachineRunner implements StateMachine<undefined> {
  mark: Mark = { term: 0, index: 0, config: EMPTY_CONFIG };
  state = new ReplicatedState(EMPTY_STATE);
  /** Of the leader's snapshot that is being installed; 0: none. */
  restoringIndex = 0;
  /** Of the snapshot that the start found. */
  startIndex = 0;
  /** This member's place among the members, from 0 to 1. */
  phase = 0;
  readonly snapshots: MachineSnapshots;
  readonly history: AppliedHistory;
  /** Changes with the declared version or the source text of `apply`. */
  readonly code: string;
  readonly #restoreTest: RestoreTest;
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
  /** The last entry that the state includes. Undefined while it includes a part of one, or of a snapshot. */
  #boundary: Mark | undefined;
  /** The current entry asks this member for the checksum of its state. */
  #isCheckDue = false;
  /** Set while an asynchronous `apply` or `restore` may have changed half of the state. */
  #queries: (() => void)[] | undefined;
  readonly #running = new Set<Promise<unknown>>();
  #busyMs = 0;
  #isChecking = false;
  /** This start follows a rewind. */
  #isRewound = false;
  #needsSnapshot = false;
  /** The current entry is the last one; the current command is. */
  #isClosing = false;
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
    this.snapshots = new MachineSnapshots(settings, machine, directory, listener.warn);
    this.history = new AppliedHistory(settings, machine, directory, listener.warn);
    this.#restoreTest = new RestoreTest({
      machine,
      codec,
      snapshots: this.snapshots,
      mayStart: () => this.#mayTestRestore,
      warn: listener.warn,
    });
    this.code = `${this.snapshots.applyVersion} ${crc32c(Buffer.from(`${machine.apply}`))}`;
  }

  get problem(): string | undefined {
    return this.#restoreTest.problem ?? this.snapshots.problem;
  }

  /** One member suffices. It must not be the first, whose machine may never have expected a `restore` after `open`. */
  get #mayTestRestore(): boolean {
    const { snapshots } = this;
    const { replicaId } = this.#directory.identity!;
    const isChosen = replicaId !== FIRST_REPLICA_ID && replicaId === this.state.table.members.at(-1)?.replicaId;
    const isSmall = snapshots.stateBytes + this.state.logBytes <= LARGE_STATE_BYTES / 2;
    const isInMemory = this.#machine.appliedIndex === undefined;
    const isQuick = snapshots.restoreMs < this.#settings.electionTimeoutMs;
    return this.#settings.testRestore && isChosen && isSmall && isQuick && isInMemory;
  }

  /** Brings the machine to a state from which the log continues. */
  async start(): Promise<void> {
    const { identity, log, snapshots } = this.#directory;
    const { latest } = snapshots;
    this.#storedIndex = identity?.isRestoring ? 0 : await readStoredIndex(this.#machine);
    this.#isRewound = identity?.isRewound === true;
    if (this.#isRewound) {
      if (this.#machine.appliedIndex !== undefined)
        this.#listener.warn(await saveBeforeRewind(this.#settings, this.#machine, this.snapshots));
      await this.#directory.updateIdentity({ isRewound: false });
    }
    const isDeploy = identity?.code !== this.code;
    if (latest !== undefined) {
      this.adoptLatest();
      this.startIndex = this.mark.index;
      await this.history.outcomes.load();
      this.history.hasCodeChanged = isDeploy;
      if (this.#storedIndex === 0 || this.#storedIndex < this.state.commands) {
        await snapshots.verify(latest);
        await this.snapshots.restore();
      } else if (latest.meta.machineVersion !== this.snapshots.version) {
        // That records the version, so that a rollback warns too.
        this.#needsSnapshot = true;
        this.#listener.warn(unconvertedWarning(latest.meta.machineVersion, this.snapshots.version));
      }
      await this.#directory.keep(latest);
    }
    // A full disk must not prevent the start.
    if (identity !== undefined && isDeploy) await this.#directory.updateIdentity({ code: this.code }).catch(() => {});
    if (log.storedGroups.length > 0) {
      const entries = log.log(GROUP_ID);
      this.#lastAtStart = { index: entries.lastIndex(), term: entries.term(entries.lastIndex())! };
    }
    this.#checkStoredIndex(this.mark.term, this.mark.index + 1);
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

  /** The machine has the state of the latest snapshot. */
  adoptLatest(): void {
    const { meta } = this.#directory.snapshots.latest!;
    this.mark = meta.mark;
    this.#boundary = meta.mark;
    this.state = new ReplicatedState(meta.state);
    this.history.reached(this.state, meta.mark.index);
    this.snapshots.onLatest();
    this.#updatePhase();
  }

  #updatePhase(): void {
    const { members } = this.state.table;
    this.phase =
      Math.max(
        0,
        members.findIndex(({ id }) => id === this.#settings.id),
      ) / members.length;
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
      if (snapshots.pause !== undefined) await this.#awaitSnapshot();
      if (this.#isClosing) return [];
      this.#checkStoredIndex(term, index);
      const { table } = state;
      const entry = decodeEntry(data);
      this.#boundary = undefined;
      this.history.beginEntry(state, index, data);
      const items = state.admit(entry);
      const results: unknown[] = [];
      for (const item of items ?? []) {
        if (this.#isClosed) return [];
        const result = this.#applyItem(item, index);
        results.push(this.#queries === undefined ? result : await result);
        if (clock.monotonic() - sinceMs < YIELD_AFTER_MS) continue;
        await new Promise<void>((resolve) => clock.nextTurn(resolve));
        sinceMs = clock.monotonic();
      }
      if (items !== undefined) this.#listener.onBatch(entry as Batch, results);
      if (state.table !== table) {
        this.#updatePhase();
        this.#listener.onChange();
      }
      this.#endEntry({ term, index, config: this.mark.config }, data.length);
    }
    this.#busyMs = clock.monotonic() - sinceMs;
    return entries.map(() => undefined);
  }

  async #awaitSnapshot(): Promise<void> {
    const { clock, electionTimeoutMs } = this.#settings;
    const startMs = clock.monotonic();
    await this.snapshots.pause;
    if (clock.monotonic() - startMs <= electionTimeoutMs) return;
    this.#listener.warn(
      'A snapshot held up the commands at this node for more than an election timeout. To avoid that, return a ' +
        'stream from snapshot(), and call resume.',
    );
  }

  /** @returns the item's result. While `#queries` is set, that is a promise of it */
  #applyItem(item: BatchItem, entryIndex: number): unknown {
    if (!isBytes(item)) return this.#applyChange(item, entryIndex);
    const index = ++this.state.commands;
    if (index <= this.#storedIndex) return undefined;
    let result: unknown;
    try {
      result = this.#machine.apply(this.#codec.decode(item), index);
      if (result != null && isPromise(result)) {
        this.#queries ??= [];
        return this.#awaitResult(result, index);
      }
    } catch (error) {
      if (!isRejection(error)) throw applyFailed(index, error);
      result = error;
    }
    this.#record(index, result);
    const test = index <= LAST_TESTED_COMMAND ? this.#restoreTest.afterCommand(index, item, result) : undefined;
    return test === undefined ? result : this.#awaitTest(test, result);
  }

  async #awaitTest(test: Promise<void>, result: unknown): Promise<unknown> {
    this.#queries ??= [];
    await test;
    this.#runQueries();
    return result;
  }

  async #awaitResult(promise: PromiseLike<unknown>, index: number): Promise<unknown> {
    let result: unknown;
    this.#restoreTest.abandon();
    try {
      result = await promise;
    } catch (error) {
      if (!isRejection(error)) throw applyFailed(index, error);
      result = error;
    }
    this.#record(index, result);
    this.#runQueries();
    return result;
  }

  #record(index: number, result: unknown): void {
    const error = this.history.record(index, this.history.outcomeOf(result, isRejection(result)));
    if (error === undefined) return;
    // A machine with its own disk has stored the wrong effect, and the next start would skip the command.
    this.#directory.updateIdentity({ isRestoring: true }).catch(() => {});
    throw error;
  }

  #applyChange(change: MemberChange | StateCheck, index: number): undefined {
    if (!('check' in change)) return void this.state.changeMembers(change);
    if (change.restartsDigest) this.history.restartDigest(this.state, index);
    // The peers have forgotten the checks that a start replays.
    this.#isCheckDue ||= index > this.#lastAtStart.index && change.check.includes(this.#directory.identity!.replicaId);
    return undefined;
  }

  #endEntry(mark: Mark, dataBytes: number): void {
    const { state, snapshots } = this;
    const { logBytes } = state;
    state.logBytes += dataBytes + ENTRY_OVERHEAD_BYTES;
    this.#boundary = mark;
    this.history.reached(state, mark.index);
    if (snapshots.isDue(logBytes, state.logBytes, this.phase)) this.#takeSnapshot(mark);
    if (this.#isCheckDue && this.#isAtMachine && !this.#isClosing) snapshots.check(mark.index, state.commands);
    this.#isCheckDue = false;
  }

  /** While the replay skips commands, the machine is ahead of the state. */
  get #isAtMachine(): boolean {
    return this.state.commands >= this.#storedIndex;
  }

  #takeSnapshot(mark: Mark): void {
    if (this.#isClosing || !this.#isAtMachine) return;
    this.#needsSnapshot = false;
    this.snapshots.start(mark, this.state.stored);
  }

  applied({ term, index, config }: Mark): void {
    this.#checkStoredIndex(term, index + 1);
    const hasChanged = term !== this.mark.term || config !== this.mark.config;
    this.mark = { term, index, config };
    this.#boundary = this.mark;
    this.#isAheadOfMark = false;
    this.history.reached(this.state, index);
    if (this.#needsSnapshot) this.#takeSnapshot(this.mark);
    this.#listener.onApplied();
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

  get snapshotIndex(): number {
    return this.#directory.snapshots.latest?.meta.mark.index ?? 0;
  }

  durableIndex(): number {
    return this.#directory.droppableIndex(this.state.logBytes);
  }

  flushOutcomes(): void {
    this.history.outcomes.flush(this.#snapshotCommands);
  }

  get #snapshotCommands(): number {
    return this.#directory.snapshots.latest?.meta.state.commands ?? 0;
  }

  snapshot(): SnapshotSource {
    const source = this.#directory.snapshots.source();
    const listener = this.#listener;
    return {
      ...source,
      async *read(offset) {
        for await (const chunk of source.read(offset)) {
          listener.checkServing();
          yield chunk;
        }
      },
    };
  }

  /** After a failed transfer: replaces the latest snapshot if it is damaged, or no follower could ever catch up. */
  async checkSnapshot(): Promise<void> {
    const { snapshots } = this.#directory;
    const { latest } = snapshots;
    if (this.#isChecking || this.#isClosing || latest === undefined) return;
    this.#isChecking = true;
    try {
      await this.#track(snapshots.verify(latest));
    } catch (error) {
      if (latest !== snapshots.latest) return;
      const why = error instanceof RaftError ? error.diagnosis : `${messageOf(error)}.`;
      this.#listener.warn(`${why} This node writes a new snapshot. Check its disk.`);
      this.requestSnapshot();
    } finally {
      this.#isChecking = false;
    }
  }

  retrySnapshot(): void {
    if (this.snapshots.problem !== undefined) this.requestSnapshot();
  }

  requestSnapshot(): void {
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
    this.#boundary = undefined;
    this.#restoreTest.abandon();
    await this.snapshots.cancel(false);
    if (this.#isClosed) return this.#directory.snapshots.release(staged);
    const isFirst = this.#directory.snapshots.latest === undefined;
    await this.#directory.snapshots.commit(staged);
    if (isFirst) await this.#directory.keepInitial();
    this.#queries ??= [];
    await this.snapshots.restore();
    this.restoringIndex = 0;
    this.#storedIndex = 0;
    this.history.clear();
    if (this.#directory.identity!.disputed?.length) this.#directory.updateIdentity({ disputed: [] }).catch(() => {});
    this.adoptLatest();
    this.#isAheadOfMark = false;
    this.#runQueries();
    if (this.#isRewound) {
      this.#listener.warn(
        "This node was too far behind to finish its rewind, and has taken the leader's state instead. If the leader " +
          'had run the wrong code and was not rewound yet, replace this node once all others are.',
      );
    }
    this.#listener.onInstalled();
    this.#listener.onChange();
  }

  #track<T>(work: Promise<T>): Promise<T> {
    const forget = (): boolean => this.#running.delete(work);
    this.#running.add(work);
    work.then(forget, forget);
    return work;
  }

  /**
   * Call it once the group has ended. Resolves when nothing uses the machine or the snapshot files any more.
   * @param expired ends the wait for the machine, whose later results are ignored
   */
  async close(isGraceful: boolean, expired: Promise<void>): Promise<void> {
    this.#isClosing = true;
    const isIdle = await Promise.race([this.#finish(isGraceful).then(() => true), expired]);
    this.#isClosed = true;
    if (!isIdle) {
      void this.snapshots.cancel(true);
      this.#listener.warn(
        `The node has stopped without waiting longer for ${this.pendingCall ?? 'snapshot()'}, which may still be ` +
          'running. Its next start replays the commands since its last snapshot.',
      );
    }
    await this.history.outcomes.close(this.#snapshotCommands);
  }

  async #finish(isGraceful: boolean): Promise<void> {
    const { snapshots } = this;
    // A machine with its own disk replays nothing anyway.
    const takesSnapshot = isGraceful && this.#machine.appliedIndex === undefined && this.snapshotIndex > 0;
    this.#isClosed = !takesSnapshot;
    await Promise.allSettled([takesSnapshot ? snapshots.task : snapshots.cancel(true), ...this.#running]);
    if (this.#isClosed || this.#boundary === undefined || this.state.commands <= this.#snapshotCommands) return;
    snapshots.start(this.#boundary, this.state.stored);
    await snapshots.task;
  }
}

function applyFailed(index: number, cause: unknown): RaftError {
  const message =
    `apply() failed at command ${index}: ${messageOf(cause)}. The command is committed, so every member with this ` +
    'fault stops there. Fix the cause and restart, and keep the directory. If a member has got past it, the ' +
    'fixed code must do what that one did. Otherwise it may also refuse the command by throwing CommandRejected.';
  return new RaftError('RAFT_GROUP_FAILED', message, 0, cause);
}
