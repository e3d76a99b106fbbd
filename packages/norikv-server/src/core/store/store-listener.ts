import type { GroupId } from '../../domain/cluster/groups.js';
import type { Command } from '../../domain/kv/command.js';
import type { Proposal } from '../proposals/proposal.js';
import type { ApplyResult, GroupStateMachine } from '../state-machine/group-state-machine.js';

/**
 * Follows a store from a subsystem above it (`Store.subscribe`). The methods run synchronously inside the store's work,
 * and must not throw. Entries that are replayed while the store opens reach no listener.
 */
export interface StoreListener {
  /** An entry has been applied. The storage has its writes, and none of a later entry. */
  onEntryApplied?(machine: GroupStateMachine, commands: readonly Command[]): void;
  /** The group's prepared parts or commit records may have changed. */
  onTxnState?(group: GroupId): void;
  /** The proposals of an entry that this node proposed have received their results. */
  onProposalApplied?(proposals: readonly Proposal[], results: readonly ApplyResult[]): void;
  /** A snapshot has replaced the group's state, or the state has been deleted. */
  onStateReplaced?(group: GroupId): void;
}
