import type { Clock } from 'nori-io';
import { decodeGroupConfig, encodeGroupConfig, type GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import {
  decodeMetaCommand,
  encodeMetaCommand,
  type MetaCommand,
  readHasDefaultGroup,
} from '../../domain/cluster/meta-command.js';
import { type MetaResult, MetaState } from '../../domain/cluster/meta-state.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NodeError } from '../../domain/node-error.js';
import type { UserTable } from '../../domain/users/user-table.js';
import type { MetaFile } from '../../ports/meta-file.js';
import type {
  EntryPosition,
  GroupPosition,
  GroupSnapshot,
  ProposedEntry,
  ReplicatedStateMachine,
  StagedGroup,
} from '../../ports/replicated-log.js';
import { sleep, sleepUnref } from '../time/waiting.js';

const FORMAT = 1;
/** How often the save of a received snapshot is retried while the disk is full. */
const SPACE_INTERVAL_MS = 500;
const SAVE_RETRY_MS = 100;
const STATE_BYTES_MAX = 64 * 1024 * 1024;
const NO_STATE = new MetaState();

type AppliedPosition = GroupPosition & { readonly config: GroupConfig };

const isDiskFull = (error: unknown): boolean => error instanceof NodeError && error.code === 'RESOURCE_EXHAUSTED';

/** The context of a local proposal, which receives its result. */
export class MetaProposal {
  constructor(
    readonly resolve: (result: MetaResult) => void,
    readonly reject: (error: NodeError) => void,
  ) {}
}

/**
 * The state machine of Raft group 0, which replicates the {@link MetaState} to every node.
 *
 * All nodes must agree on who is a member and where each group's replicas are. Gossip cannot provide that, because it
 * converges only eventually: two nodes could each decide to move the same replica to a different place. So every such
 * decision is a command in one Raft log. For example, `add-replica` for group 7 commits here first. Only then does the
 * leader of group 7 see it, and change its Raft configuration.
 *
 * The state is small, and a node needs it before it opens its store. It is therefore kept in memory and saved as one
 * file, not in the LSM tree:
 *
 * 1. `apply` changes the state in memory, and notifies the listeners if the epoch or the users have changed.
 * 2. `advance` starts a save of the whole state and its log position. The file is replaced atomically.
 * 3. `durableIndex` reports the saved position, up to which the log may be truncated.
 *
 * Invariants:
 * - The file and the log together hold every applied command, so a failed save loses nothing.
 * - A received snapshot is durable before it replaces the state.
 * - A borrowed state ({@link MetaGroup.borrow}) is never saved, and commands are never applied to it. The users are
 *   always those of the local replica.
 * - A state that the node must not act on ({@link MetaGroup.useOnlyIf}) is applied and saved, but appears empty.
 */
export class MetaGroup implements ReplicatedStateMachine {
  readonly #file: MetaFile;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  readonly #userListeners = new Set<() => void>();
  #state = new MetaState();
  /** A newer state from another node, used until the local replica reaches its epoch. */
  #borrowed: MetaState | undefined;
  #mayUse: (state: MetaState) => boolean = () => true;
  #isUsable = true;
  #position: AppliedPosition | undefined;
  #savedIndex = 0;
  #savedUsersRevision = 0;
  #dirty = false;
  #saving: Promise<void> | undefined;
  #isClosed = false;
  /** Called when a save finds the disk full. */
  onDiskFull: () => void = () => {};

  private constructor(file: MetaFile, clock: Clock) {
    this.#file = file;
    this.#clock = clock;
  }

  /** Loads the saved state. @throws StartupError, or RangeError if the file cannot be decoded */
  static async open(file: MetaFile, clock: Clock): Promise<MetaGroup> {
    const group = new MetaGroup(file, clock);
    const bytes = await file.load();
    if (bytes !== undefined) group.#restore(bytes);
    return group;
  }

  /** The applied state, or a newer borrowed one. Callers must not change it. */
  get state(): MetaState {
    return this.#borrowed ?? (this.#isUsable ? this.#state : NO_STATE);
  }

  /** Hides the applied state while it fails this test, which is repeated after each change. */
  useOnlyIf(mayUse: (state: MetaState) => boolean): void {
    this.#mayUse = mayUse;
    this.#isUsable = mayUse(this.#state);
  }

  /** Calls `listener` after each change of the epoch or the voters. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get users(): UserTable {
    return this.#state.users;
  }

  /** The revision of the users that a restart would begin with. */
  get savedUsersRevision(): number {
    return this.#savedUsersRevision;
  }

  /** Calls `listener` when `users` or `savedUsersRevision` may have changed. Returns a function that unsubscribes. */
  onUsersChange(listener: () => void): () => void {
    this.#userListeners.add(listener);
    return () => this.#userListeners.delete(listener);
  }

  /** Uses another node's state until the local replica has caught up with it, so that a joining node can start. */
  borrow(state: MetaState): void {
    if (state.epoch <= this.state.epoch) return;
    this.#borrowed = state;
    this.#notify();
  }

  static proposal(command: MetaCommand, context: MetaProposal): ProposedEntry {
    return { group: META_GROUP, data: encodeMetaCommand(command), context };
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  #notifyUsers(): void {
    for (const listener of [...this.#userListeners]) listener();
  }

  // --- the state machine

  position(): GroupPosition | undefined {
    return this.#position;
  }

  apply({ index }: EntryPosition, data: Uint8Array): MetaResult {
    const { epoch, users } = this.#state;
    const result = this.#state.apply(decodeMetaCommand(data), index);
    if (this.#state.epoch !== epoch) this.#changed();
    if (this.#state.users !== users) this.#notifyUsers();
    return result;
  }

  #changed(): void {
    this.#isUsable = this.#mayUse(this.#state);
    if (this.#borrowed !== undefined && this.#borrowed.epoch <= this.#state.epoch) this.#borrowed = undefined;
    this.#notify();
  }

  advance(_group: GroupId, position: AppliedPosition): void {
    const hasNewVoters = this.#position?.config.voters.join() !== position.config.voters.join();
    this.#position = { term: position.term, index: position.index, config: position.config };
    this.#save();
    if (hasNewVoters) this.#notify();
  }

  onApplied(context: unknown, result: unknown): void {
    (context as MetaProposal).resolve(result as MetaResult);
  }

  onRefused(context: unknown, error: NodeError): void {
    (context as MetaProposal).reject(error);
  }

  snapshotBytes(): number {
    return 0;
  }

  durableIndex(): number {
    return this.#savedIndex;
  }

  snapshot(_group: GroupId, position: AppliedPosition): GroupSnapshot {
    const { term, index, config } = position;
    const bytes = encodeMetaFile(position, this.#state);
    return {
      term,
      index,
      config,
      async *read(offset) {
        if (offset < bytes.length) yield bytes.subarray(offset);
      },
      release: () => {},
    };
  }

  async stage(_group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<StagedGroup> {
    const received: Uint8Array[] = [];
    let length = 0;
    for await (const chunk of chunks) {
      length += chunk.length;
      if (length > STATE_BYTES_MAX) throw new NodeError('CORRUPTION', 'A snapshot of the meta group is too large.');
      received.push(chunk.slice());
    }
    const bytes = Buffer.concat(received);
    decode(bytes);
    return {
      install: async () => {
        while (this.#saving !== undefined) await this.#saving;
        await this.#saveWhenSpaceIsFree(bytes);
        this.#restore(bytes);
        this.#changed();
        this.#notifyUsers();
      },
      discard: async () => {},
    };
  }

  // --- the file

  #restore(bytes: Uint8Array): void {
    const { position, state } = decode(bytes);
    this.#position = position;
    this.#state = state;
    this.#savedIndex = position.index;
    this.#savedUsersRevision = state.users.revision;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    try {
      await this.#file.save(bytes);
    } catch (error) {
      if (isDiskFull(error)) this.onDiskFull();
      throw error;
    }
  }

  /** A received snapshot must be durable before the log restarts after it. */
  async #saveWhenSpaceIsFree(bytes: Uint8Array): Promise<void> {
    for (;;) {
      try {
        return await this.#write(bytes);
      } catch (error) {
        if (this.#isClosed || !isDiskFull(error)) throw error;
        await sleepUnref(this.#clock, SPACE_INTERVAL_MS);
      }
    }
  }

  /** One save is in flight at a time. The next one includes all changes made meanwhile. */
  #save(): void {
    this.#dirty = true;
    this.#saving ??= this.#saveAll().finally(() => {
      this.#saving = undefined;
      // An entry may have been applied since the loop last checked.
      if (this.#dirty && this.#position !== undefined) this.#save();
    });
  }

  async #saveAll(): Promise<void> {
    // Yield, so that one save covers the whole batch that is being applied.
    await undefined;
    while (this.#dirty && this.#position !== undefined) {
      this.#dirty = false;
      const { index } = this.#position;
      const { revision } = this.#state.users;
      try {
        await this.#write(encodeMetaFile(this.#position, this.#state));
        this.#savedIndex = Math.max(this.#savedIndex, index);
      } catch {
        // Nothing is lost: the log keeps what the file lacks, and the next change tries again.
        return;
      }
      if (revision > this.#savedUsersRevision) {
        this.#savedUsersRevision = revision;
        this.#notifyUsers();
      }
    }
  }

  /**
   * Resolves when the file has the entry at `index`. Repeats a save that fails.
   * @param makeRoom runs before each repetition
   * @throws the reason of the signal
   */
  async whenSaved(index: number, signal: AbortSignal, makeRoom?: () => Promise<unknown>): Promise<void> {
    await this.#saving;
    while (this.#savedIndex < index) {
      signal.throwIfAborted();
      if (this.#saving === undefined) await sleep(this.#clock, SAVE_RETRY_MS, signal);
      if (makeRoom !== undefined) await makeRoom();
      if (this.#saving === undefined && this.#position !== undefined) this.#save();
      await this.#saving;
    }
  }

  /** Resolves when the applied state is saved, or the save has failed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    while (this.#saving !== undefined) await this.#saving;
  }
}

/** The contents of the file and of a snapshot (docs/formats/meta-group.md). */
export const encodeMetaFile = ({ term, index, config }: AppliedPosition, state: MetaState): Uint8Array => {
  const to = new ByteWriter(32 * 1024);
  to.u8(FORMAT);
  to.varint(term);
  to.varint(index);
  encodeGroupConfig(config, to);
  to.blob(state.encode());
  // Last, where older releases do not look.
  if (state.hasDefaultGroup) to.u8(1);
  return to.view().slice();
};

/** A snapshot without what replicas may differ in. */
export const withoutDefaultGroup = (snapshot: Uint8Array): Uint8Array =>
  decode(snapshot).state.hasDefaultGroup ? snapshot.subarray(0, -1) : snapshot;

const decode = (bytes: Uint8Array): { readonly position: AppliedPosition; readonly state: MetaState } => {
  const from = new ByteReader(bytes);
  const format = from.u8();
  if (format !== FORMAT) throw new RangeError(`unknown meta group format ${format}`);
  const position = { term: from.varint(), index: from.varint(), config: decodeGroupConfig(from) };
  return { position, state: MetaState.decode(from.blob(), readHasDefaultGroup(from)) };
};
