// The meta group on this node: applies its log to the state that the cluster has agreed on, and keeps that state in a file of its own,
// which is replaced after each change. The log is needed only behind what the file holds.
import type { Clock } from 'nori-io';
import { decodeGroupConfig, encodeGroupConfig, type GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import { decodeMetaCommand, encodeMetaCommand, type MetaCommand } from '../../domain/cluster/meta-command.js';
import { type MetaResult, MetaState } from '../../domain/cluster/meta-state.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NodeError } from '../../domain/node-error.js';
import type { MetaFile } from '../../ports/meta-file.js';
import type {
  EntryPosition,
  GroupPosition,
  GroupSnapshot,
  Proposal,
  ReplicatedStateMachine,
  StagedGroup,
} from '../../ports/replicated-log.js';

const FORMAT = 1;
/** Between two tries to store what has arrived, while the disk is full. */
const SPACE_INTERVAL_MS = 500;
const STATE_BYTES_MAX = 64 * 1024 * 1024;

type Place = GroupPosition & { readonly config: GroupConfig };

/** A command of this node on its way. */
export class MetaProposal {
  constructor(
    readonly resolve: (result: MetaResult) => void,
    readonly reject: (error: NodeError) => void,
  ) {}
}

/** The state machine of group 0. */
export class MetaGroup implements ReplicatedStateMachine {
  readonly #file: MetaFile;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #state = new MetaState();
  /** As another node has told it, until this one has applied as much. */
  #lent: MetaState | undefined;
  #position: Place | undefined;
  #savedIndex = 0;
  #dirty = false;
  #saving: Promise<void> | undefined;
  #isClosed = false;

  private constructor(file: MetaFile, clock: Clock) {
    this.#file = file;
    this.#clock = clock;
  }

  /** Takes up what the file has. @throws StartupError, RangeError if it cannot be understood */
  static async open(file: MetaFile, clock: Clock): Promise<MetaGroup> {
    const group = new MetaGroup(file, clock);
    const bytes = await file.load();
    if (bytes !== undefined) group.#take(bytes);
    return group;
  }

  /** As applied here, or lent. Do not change it. */
  get state(): MetaState {
    return this.#lent ?? this.#state;
  }

  /** Calls `listener` after each change of the state; returns the way to stop. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A state that another node has told: it stands for this node's own until that has come as far. */
  lend(state: MetaState): void {
    if (state.epoch <= this.state.epoch) return;
    this.#lent = state;
    this.#notify();
  }

  /** A command as the log takes it. */
  static proposal(command: MetaCommand, context: MetaProposal): Proposal {
    return { group: META_GROUP, data: encodeMetaCommand(command), context };
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  // --- the state machine

  position(): GroupPosition | undefined {
    return this.#position;
  }

  apply({ index }: EntryPosition, data: Uint8Array): MetaResult {
    const { epoch } = this.#state;
    const result = this.#state.apply(decodeMetaCommand(data), index);
    if (this.#state.epoch !== epoch) this.#changed();
    return result;
  }

  #changed(): void {
    if (this.#lent !== undefined && this.#lent.epoch <= this.#state.epoch) this.#lent = undefined;
    this.#notify();
  }

  advance(_group: GroupId, position: Place): void {
    this.#position = { term: position.term, index: position.index, config: position.config };
    this.#save();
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

  snapshot(_group: GroupId, position: Place): GroupSnapshot {
    const { term, index, config } = position;
    const bytes = this.#encode(position);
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
    const deps: Uint8Array[] = [];
    let length = 0;
    for await (const chunk of chunks) {
      length += chunk.length;
      if (length > STATE_BYTES_MAX) throw new NodeError('CORRUPTION', 'A snapshot of the meta group is too large.');
      deps.push(chunk.slice());
    }
    const bytes = new Uint8Array(length);
    let at = 0;
    for (const part of deps) {
      bytes.set(part, at);
      at += part.length;
    }
    decode(bytes);
    return {
      install: async () => {
        while (this.#saving !== undefined) await this.#saving;
        await this.#saveOnceThereIsSpace(bytes);
        this.#take(bytes);
        this.#changed();
      },
      discard: async () => {},
    };
  }

  // --- the file

  #encode({ term, index, config }: Place): Uint8Array {
    const to = new ByteWriter(32 * 1024);
    to.u8(FORMAT);
    to.varint(term);
    to.varint(index);
    encodeGroupConfig(config, to);
    to.blob(this.#state.encode());
    return to.view().slice();
  }

  #take(bytes: Uint8Array): void {
    const { position, state } = decode(bytes);
    this.#position = position;
    this.#state = state;
    this.#savedIndex = position.index;
  }

  /** What has arrived from another node must be durable before the log begins anew behind it. */
  async #saveOnceThereIsSpace(bytes: Uint8Array): Promise<void> {
    for (;;) {
      try {
        return await this.#file.save(bytes);
      } catch (error) {
        if (this.#isClosed || !(error instanceof NodeError && error.code === 'RESOURCE_EXHAUSTED')) throw error;
        await new Promise<void>((resolve) => this.#clock.setTimer(SPACE_INTERVAL_MS, resolve, { unref: true }));
      }
    }
  }

  /** One save is under way at a time; what changes meanwhile is in the next one. */
  #save(): void {
    this.#dirty = true;
    this.#saving ??= this.#saveAll().finally(() => {
      this.#saving = undefined;
      // What was applied since the last look at it.
      if (this.#dirty && this.#position !== undefined) this.#save();
    });
  }

  async #saveAll(): Promise<void> {
    // All that one turn applies goes together.
    await undefined;
    while (this.#dirty && this.#position !== undefined) {
      this.#dirty = false;
      const { index } = this.#position;
      try {
        await this.#file.save(this.#encode(this.#position));
        this.#savedIndex = Math.max(this.#savedIndex, index);
      } catch {
        // Nothing is lost: the log keeps what the file lacks, and the next change tries again.
        return;
      }
    }
  }

  /** Resolves when the file holds what is applied, or could not be written. */
  async close(): Promise<void> {
    this.#isClosed = true;
    while (this.#saving !== undefined) await this.#saving;
  }
}

const decode = (bytes: Uint8Array): { readonly position: Place; readonly state: MetaState } => {
  const from = new ByteReader(bytes);
  const format = from.u8();
  if (format !== FORMAT) throw new RangeError(`meta group format ${format} is not known`);
  const position = { term: from.varint(), index: from.varint(), config: decodeGroupConfig(from) };
  return { position, state: MetaState.decode(from.blob()) };
};
