import type { GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart, TxnTable } from '../../domain/txn/txn-table.js';
import type { ApplyStorage } from '../../ports/storage.js';
import type { Backup } from '../repository/backup.js';

/** A transaction over several groups that a recovery from quorum loss may have torn. */
export type DoubtfulTxn =
  /** Its home has no decision, so this part was dropped. If the decision was lost, other parts may be present. */
  | {
      readonly kind: 'undecided';
      readonly home: GroupId;
      readonly group: GroupId;
      readonly keys: readonly Uint8Array[];
    }
  /** It has committed, but the part of `group` was lost. */
  | { readonly kind: 'incomplete'; readonly home: GroupId; readonly group: GroupId };

/**
 * Ends the transactions over several groups that were in progress at a backup's cut (docs/rules.md, 18): a prepared
 * part commits exactly if its home has the commit record. A home is usually the highest group of its transaction, so
 * replays in descending order seldom miss one. A missing home is only replayed, not settled, so two groups may be each
 * other's homes.
 */
export class PreparedTxns {
  readonly #backup: Backup;
  /** Of the groups that have been replayed. */
  readonly #homes = new Map<GroupId, Pick<TxnTable, 'hasCommitted'>>();
  /** By group and attempt, because a group may be replayed twice. */
  readonly #doubts = new Map<string, DoubtfulTxn>();

  constructor(backup: Backup) {
    this.#backup = backup;
  }

  /** Empty unless the backup is a recovery. */
  get doubts(): readonly DoubtfulTxn[] {
    return [...this.#doubts.values()];
  }

  /** Takes the commit records of a replayed group. */
  addHome({ group: home, txns }: GroupStateMachine): void {
    this.#homes.set(home, txns.withoutParts());
    if (this.#backup.kind !== 'recovery') return;
    for (const [name, { prepares }] of txns.records) {
      for (const { group, term, index } of prepares) {
        const last = this.#backup.groups.get(group)?.position;
        // A prepare was committed, so the log of any later leader has it.
        if (last !== undefined && last.term >= term && last.index >= index) continue;
        this.#doubts.set(`${group} ${name}`, { kind: 'incomplete', home, group });
      }
    }
  }

  /** The homes that must be replayed and added before the group can be settled. */
  missingHomes({ txns }: GroupStateMachine): GroupId[] {
    const homes = [...txns.parts.values()].filter(hasWrites).map(({ attempt }) => attempt.home);
    return [...new Set(homes)].filter((home) => !this.#homes.has(home));
  }

  /** Stores the group's committed parts, and leaves it without locks and records. */
  settle(machine: GroupStateMachine, storage: ApplyStorage): void {
    machine.settleTxns((part) => hasWrites(part) && this.#commits(machine.group, part), storage);
  }

  #commits(group: GroupId, { attempt, index, writes }: PreparedPart): boolean {
    const { home } = attempt;
    if (this.#homes.get(home)!.hasCommitted(attempt, group, index)) return true;
    if (this.#backup.kind === 'recovery') {
      const keys = writes.map(({ key }) => key);
      this.#doubts.set(`${group} ${nameOf(attempt)}`, { kind: 'undecided', home, group, keys });
    }
    return false;
  }
}

const hasWrites = ({ writes }: PreparedPart): boolean => writes.length > 0;
