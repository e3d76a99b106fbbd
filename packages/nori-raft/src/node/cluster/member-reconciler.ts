import type { RaftGroup } from '../../multi/raft-group.js';
import type { ConfChangeType } from '../../types.js';
import { type Member, type MemberChange, type MemberTable, memberByReplica } from '../members.js';
import type { PeerNetwork } from './peer-network.js';

/** Whether a majority of the voters other than `leaving` is up. */
export function hasQuorumWithout(group: RaftGroup, network: PeerNetwork, leaving: Member): boolean {
  const voters = group.config.voters.filter((replicaId) => replicaId !== leaving.replicaId);
  const up = network.table.members.filter((member) => voters.includes(member.replicaId) && network.isUp(member));
  return 2 * up.length > voters.length;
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
  /** Recent applied indexes of this node, oldest first. A learner is measured against the oldest. */
  readonly #appliedIndexes: number[] = [];
  #isBusy = false;
  #isLeaving = false;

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
    if (!isLeader || group.config.learners.length === 0) this.#appliedIndexes.length = 0;
    else if (this.#appliedIndexes.push(group.appliedIndex) > LAG_TICKS_MAX) this.#appliedIndexes.shift();
    const self = memberByReplica(table, group.replicaId);
    if (this.#isBusy || self === undefined || group.leader === 0 || table.version < this.#network.table.version) return;
    if (self.isLeaving !== this.#isLeaving) group.setLeaderEligible(!self.isLeaving);
    this.#isLeaving = self.isLeaving;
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
    const change = (type: ConfChangeType, id: number): Promise<unknown> =>
      group.changeConfig({ transition: 'auto', steps: [{ type, id }] });
    // Its addition was still uncommitted when it left the table.
    const stray = learners.find((replicaId) => memberByReplica(table, replicaId) === undefined);
    if (stray !== undefined) return change('remove', stray);
    for (const member of table.members) {
      const { replicaId, isLeaving } = member;
      if (learners.includes(replicaId)) {
        if (isLeaving) return change('remove', replicaId);
        if (this.#hasCaughtUp(member)) return change('add-voter', replicaId);
      } else if (!voters.includes(replicaId)) {
        return isLeaving ? this.#propose({ type: 'remove', replicaId }) : change('add-learner', replicaId);
      } else if (isLeaving && replicaId !== group.replicaId && hasQuorumWithout(group, this.#network, member)) {
        return change('remove', replicaId);
      }
    }
    return undefined;
  }

  /** By what it has applied, not stored: a machine that fails on the snapshot or the log must not get a vote. */
  #hasCaughtUp(member: Member): boolean {
    if (!this.#network.isUp(member)) return false;
    return this.#network.reportOf(member.id)!.progress.appliedIndex >= this.#appliedIndexes[0]!;
  }
}

/** One election timeout. */
const LAG_TICKS_MAX = 20;
