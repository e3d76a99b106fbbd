import type { Entry, Mark, SnapshotSource, StagedSnapshot, StateMachine } from 'nori-raft';
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ReplicatedStateMachine, StoreStateMachine } from '../../ports/replicated-log.js';

/** The log of a new group starts with an entry that holds its initial configuration. */
const BOOTSTRAP_POSITION = { term: 1, index: 1 };

/**
 * Presents one group of a {@link ReplicatedStateMachine} as nori-raft's `StateMachine`, whose `mark` is the applied
 * position and configuration. Applying waits while the store's storage is stalled.
 */
export class RaftMachineAdapter implements StateMachine<unknown> {
  readonly #group: GroupId;
  readonly #machine: ReplicatedStateMachine;
  readonly #store: StoreStateMachine;
  readonly #initialConfig: GroupConfig;
  /** The state of a restore or a split has keys, but no configuration yet. */
  #lacksConfig: boolean;

  /** @param initialConfig the group's initial replicas; empty for a replica that joins later */
  constructor(group: GroupId, machine: ReplicatedStateMachine, store: StoreStateMachine, initialConfig: GroupConfig) {
    this.#store = store;
    this.#group = group;
    this.#machine = machine;
    this.#initialConfig = initialConfig;
    const position = machine.position(group);
    this.#lacksConfig = position !== undefined && position.config === undefined;
  }

  get mark(): Mark {
    const position = this.#machine.position(this.#group);
    const config = position?.config ?? this.#initialConfig;
    if (position !== undefined) return { term: position.term, index: position.index, config };
    return this.#initialConfig.voters.length === 0 ? { term: 0, index: 0, config } : { ...BOOTSTRAP_POSITION, config };
  }

  admitsAppend(bytes: number): boolean {
    return this.#store.admitsAppend(this.#group, bytes);
  }

  backpressure(): Promise<void> | undefined {
    return this.#store.writable();
  }

  apply(entries: readonly Entry[]): readonly unknown[] | Promise<readonly unknown[]> {
    // Without it, the replica would take itself for the only one, and skip a write that needs unreadable data.
    if (this.#lacksConfig) this.applied(this.mark);
    if (this.#machine.applyAll !== undefined) return this.#machine.applyAll(this.#group, entries);
    return entries.map(({ term, index, data }) => this.#machine.apply({ group: this.#group, term, index }, data));
  }

  applied({ term, index, config }: Mark): void {
    this.#lacksConfig = false;
    this.#machine.advance(this.#group, { term, index, config });
  }

  durableIndex(): number {
    return this.#machine.durableIndex(this.#group);
  }

  snapshotBytes(): number {
    return this.#machine.snapshotBytes(this.#group);
  }

  snapshot(): SnapshotSource {
    return this.#machine.snapshot(this.#group, this.mark);
  }

  stage(_mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<StagedSnapshot> {
    return this.#machine.stage(this.#group, chunks);
  }
}
