import { RaftError } from '../../errors.js';
import { isSame, type ReplicaRecord } from './identity-format.js';
import type { IdentityStore } from './identity-ports.js';

export interface RecordListener {
  saved(records: readonly ReplicaRecord[]): void;
  /** Resolves when a write that found no space should be retried. */
  pause(): Promise<void>;
  failed(error: unknown): void;
}

/** A node's records, by group, and which of them are durable. Changes during one write share the next. */
export class IdentityRecords {
  readonly current = new Map<number, ReplicaRecord>();
  readonly durable = new Map<number, ReplicaRecord>();
  /** Set while the disk has no space for a change. */
  noSpace: RaftError | undefined;
  readonly #store: IdentityStore;
  readonly #listener: RecordListener;
  readonly #changed = new Map<number, ReplicaRecord>();
  #written = Promise.resolve();
  #isQueued = false;
  #hasEnded = false;

  constructor(store: IdentityStore, listener: RecordListener) {
    this.#store = store;
    this.#listener = listener;
  }

  async load(isLive: (record: ReplicaRecord) => boolean): Promise<void> {
    const { records, hasOldKey } = await this.#store.load();
    for (const record of records.filter(isLive)) this.current.set(record.groupId, record);
    for (const [groupId, record] of this.current) this.durable.set(groupId, record);
    if (hasOldKey) this.#queue();
    await this.close();
  }

  set(record: ReplicaRecord): void {
    if (isSame(record, this.current.get(record.groupId))) return;
    this.current.set(record.groupId, record);
    this.#changed.set(record.groupId, record);
    this.#queue();
  }

  /** Needs no write, because `load` skips the records of removed replicas. */
  delete(groupId: number): void {
    for (const records of [this.current, this.durable, this.#changed]) records.delete(groupId);
  }

  /** Releases the file after the queued writes. */
  close(): Promise<void> {
    this.#written = this.#written.then(() => this.#store.close());
    return this.#written;
  }

  /** Resolves when one attempt has been made to write all changes so far. */
  get written(): Promise<void> {
    return this.#written;
  }

  end(): void {
    this.#hasEnded = true;
  }

  #queue(): void {
    if (this.#isQueued || this.#hasEnded) return;
    this.#isQueued = true;
    this.#written = this.#written.then(() => this.#write());
  }

  async #write(): Promise<void> {
    this.#isQueued = false;
    const { canAppend } = this.#store;
    const records = [...(canAppend ? this.#changed : this.current).values()];
    this.#changed.clear();
    try {
      await (canAppend ? this.#store.append(records) : this.#store.save(records));
      for (const record of records) if (this.current.has(record.groupId)) this.durable.set(record.groupId, record);
      this.noSpace = undefined;
      this.#listener.saved(records);
    } catch (error) {
      if (this.#hasEnded) return;
      if (!(error instanceof RaftError && error.code === 'RAFT_NO_SPACE')) return this.#listener.failed(error);
      this.noSpace = error;
      // Only the latest failure retries.
      void this.#listener.pause().then(() => this.noSpace === error && this.#queue());
    }
  }
}
