import { RaftError } from '../../errors.js';
import { isSame, type ReplicaRecord } from './identity-format.js';
import type { IdentityStore } from './identity-ports.js';

export interface RecordListener {
  saved(): void;
  /** Resolves when a write that found no space should be retried. */
  pause(): Promise<void>;
  failed(error: unknown): void;
}

/** A node's records, by group, and which of them are durable. Changes during one write share the next. */
export class IdentityRecords {
  readonly current = new Map<number, ReplicaRecord>();
  durable: ReadonlyMap<number, ReplicaRecord> = new Map();
  /** Set while the disk has no space for a change. */
  noSpace: RaftError | undefined;
  readonly #store: IdentityStore;
  readonly #listener: RecordListener;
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
    this.durable = new Map(this.current);
    if (hasOldKey) this.#queue();
    await this.#written;
  }

  set(record: ReplicaRecord): void {
    if (isSame(record, this.current.get(record.groupId))) return;
    this.current.set(record.groupId, record);
    this.#queue();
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
    const records = new Map(this.current);
    try {
      await this.#store.save([...records.values()]);
      this.durable = records;
      this.noSpace = undefined;
      this.#listener.saved();
    } catch (error) {
      if (this.#hasEnded) return;
      if (!(error instanceof RaftError && error.code === 'RAFT_NO_SPACE')) return this.#listener.failed(error);
      this.noSpace = error;
      // Only the latest failure retries.
      void this.#listener.pause().then(() => this.noSpace === error && this.#queue());
    }
  }
}
