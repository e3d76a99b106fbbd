import type { RaftGroup } from '../../multi/raft-group.js';
import type { ConfChangeType } from '../../types.js';
import { type Member, type MemberChange, type MemberTable, memberByReplica } from '../members.js';
import type { PeerNetwork } from './peer-network.js';

/** Applied, not stored: a member whose machine fails on the snapshot or the log will not stay up. */
function hasApplied(network: PeerNetwork, member: Member, index: number): boolean {
  if (member.id === network.nodeId) return true;
  return network.isUp(member) && (network.reportOf(member.id)?.progress.appliedIndex ?? 0) >= index;
}

/** Whether a majority of the voters other than `leaving` is up, and has applied the entry at `index`. */
export function hasQuorumWithout(group: RaftGroup, network: PeerNetwork, leaving: Member, index: number): boolean {
  const voters = group.config.voters.filter((replicaId) => replicaId !== leaving.replicaId);
  const current = network.table.members.filter((m) => voters.includes(m.replicaId) && hasApplied(network, m, index));
  return 2 * current.length > voters.length;
}

/**
 * Makes Raft's configuration follow the member table.
 *
 * Adding or removing a member takes several entries, and its caller may die between them. So callers only change the
 * table, and whichever node leads takes the next step:
 *
 *     added    → learner → voter, once its machine has applied the log
 *     leaving  → gives up its leadership → leaves the configuration, if a quorum remains → leaves the table, and stops
 *
 * Each member also keeps its own address in the table current.
 */
export class MemberReconciler {
  readonly #group: RaftGroup;
  readonly #network: PeerNetwork;
  readonly #address: string;
  readonly #propose: (change: MemberChange) => Promise<unknown>;
  /** Recent applied indexes of this node, oldest first. Members must have reached the oldest. */
  readonly #appliedIndexes: number[] = [];
  #table: MemberTable | undefined;
  #isBusy = false;

  constructor(
    group: RaftGroup,
    network: PeerNetwork,
    address: string,
    propose: (change: MemberChange) => Promise<unknown>,
  ) {
    this.#group = group;
    this.#network = network;
    this.#address = address;
    this.#propose = propose;
  }

  /** @param table as applied; @param isLeader and has applied all entries of earlier terms */
  tick(table: MemberTable, isLeader: boolean): void {
    const group = this.#group;
    if (!isLeader || table !== this.#table) this.#appliedIndexes.length = 0;
    this.#table = table;
    if (this.#appliedIndexes.push(group.appliedIndex) > LAG_TICKS_MAX) this.#appliedIndexes.shift();
    const self = memberByReplica(table, group.replicaId);
    if (this.#isBusy || self === undefined || group.leader === 0 || table.version < this.#network.table.version) return;
    const hasMoved = self.address !== this.#address;
    const step = hasMoved
      ? this.#propose({ type: 'move', replicaId: self.replicaId, address: this.#address })
      : isLeader && this.#nextStep(table);
    if (!step) return;
    this.#isBusy = true;
    // After a failure, a later tick or another leader finds the same step.
    const done = (): boolean => (this.#isBusy = false);
    step.then(done, done);
  }

  #nextStep(table: MemberTable): Promise<unknown> | undefined {
    const group = this.#group;
    const { voters, learners } = group.config;
    const network = this.#network;
    const index = this.#appliedIndexes[0]!;
    const change = (type: ConfChangeType, id: number): Promise<unknown> =>
      group.changeConfig({ transition: 'auto', steps: [{ type, id }] });
    // Its addition was still uncommitted when it left the table.
    const stray = learners.find((replicaId) => memberByReplica(table, replicaId) === undefined);
    if (stray !== undefined) return change('remove', stray);
    for (const member of table.members) {
      const { replicaId, isLeaving } = member;
      if (learners.includes(replicaId)) {
        if (isLeaving) return change('remove', replicaId);
        if (hasApplied(network, member, index)) return change('add-voter', replicaId);
      } else if (!voters.includes(replicaId)) {
        return isLeaving ? this.#propose({ type: 'remove', replicaId }) : change('add-learner', replicaId);
      } else if (isLeaving && replicaId !== group.replicaId && hasQuorumWithout(group, network, member, index)) {
        return change('remove', replicaId);
      }
    }
    return undefined;
  }
}

/** One election timeout. */
const LAG_TICKS_MAX = 20;
