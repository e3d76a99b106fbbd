// All groups of a node as the log drives them: the meta group goes to its own state machine, shards to their store.
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { META_GROUP } from '../../domain/cluster/groups.js';
import type { MetaResult } from '../../domain/cluster/meta-state.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import type {
  EntryPosition,
  GroupPosition,
  GroupSnapshot,
  StagedGroup,
  StoreStateMachine,
} from '../../ports/replicated-log.js';
import { type MetaGroup, MetaProposal } from '../meta/meta-group.js';

export class GroupMachines implements StoreStateMachine {
  readonly #meta: MetaGroup;
  readonly #store: StoreStateMachine;

  constructor(meta: MetaGroup, store: StoreStateMachine) {
    this.#meta = meta;
    this.#store = store;
  }

  position(group: number): GroupPosition | undefined {
    return group === META_GROUP ? this.#meta.position() : this.#store.position(group);
  }

  activeGroups(): Iterable<number> {
    return [META_GROUP, ...this.#store.activeGroups()];
  }

  apply(entry: EntryPosition, data: Uint8Array): unknown {
    return entry.group === META_GROUP ? this.#meta.apply(entry, data) : this.#store.apply(entry, data);
  }

  advance(group: number, position: GroupPosition & { readonly config: GroupConfig }): void {
    if (group === META_GROUP) this.#meta.advance(position);
    else this.#store.advance(group, position);
  }

  snapshot(group: number, position: GroupPosition & { readonly config: GroupConfig }): GroupSnapshot {
    return group === META_GROUP ? this.#meta.snapshot(position) : this.#store.snapshot(group, position);
  }

  snapshotBytes(group: number): number {
    return group === META_GROUP ? 0 : this.#store.snapshotBytes(group);
  }

  stage(group: number, chunks: AsyncIterable<Uint8Array>): Promise<StagedGroup> {
    return group === META_GROUP ? this.#meta.stage(chunks) : this.#store.stage(group, chunks);
  }

  durableIndex(group: number): number {
    return group === META_GROUP ? this.#meta.durableIndex() : this.#store.durableIndex(group);
  }

  onApplied(context: unknown, result: unknown): void {
    if (context instanceof MetaProposal) context.resolve(result as MetaResult);
    else this.#store.onApplied(context, result);
  }

  onRefused(context: unknown, error: NodeError): void {
    if (context instanceof MetaProposal) context.reject(asNodeError(error));
    else this.#store.onRefused(context, error);
  }

  drop(group: number): Promise<void> {
    // What the cluster has agreed on is never let go of.
    return group === META_GROUP ? Promise.resolve() : this.#store.drop(group);
  }

  onRefusalChanged(): void {
    this.#store.onRefusalChanged();
  }

  onCapacity(): void {
    this.#store.onCapacity();
  }

  onLogFailed(error: NodeError): void {
    this.#store.onLogFailed(error);
  }

  writable(): Promise<void> | undefined {
    return this.#store.writable();
  }
}
