import type { NodeId } from '../ports.js';

/**
 * How far one node is behind. Its voters count, and the learners that replay the log too slowly to catch up. Byte
 * counts are estimates.
 */
export interface PeerLag {
  /**
   * Bytes of committed entries that the peer lacks. For a group that needs a snapshot: the remaining bytes of the
   * snapshot plus the log behind it.
   */
  readonly debtBytes: number;
  /** Bytes of entries and snapshots that the peer has acknowledged since this node was opened. Never decreases. */
  readonly acknowledgedBytes: number;
  /** The groups that this node leads and that have such a replica on the peer. */
  readonly groups: readonly number[];
}

/** Receives the debt of one voter of a led group. */
export type DebtVisitor = (node: NodeId, groupId: number, debtBytes: number, isResponding: boolean) => void;

interface LedGroup {
  readonly followers: { forEachDebt(visit: DebtVisitor): void };
}

/** Measures how far other nodes lag in the groups that this node leads. */
export class PeerLags {
  readonly #groups: ReadonlyMap<number, LedGroup>;
  readonly #acknowledgedBytes = new Map<NodeId, number>();
  readonly #snapshotProgressMs = new Map<NodeId, number>();

  constructor(groups: ReadonlyMap<number, LedGroup>) {
    this.#groups = groups;
  }

  acknowledged(node: NodeId, bytes: number): void {
    this.#acknowledgedBytes.set(node, (this.#acknowledgedBytes.get(node) ?? 0) + bytes);
  }

  snapshotProgressed(node: NodeId, nowMs: number): void {
    this.#snapshotProgressMs.set(node, nowMs);
  }

  /** When a node last acknowledged part of a snapshot. */
  snapshotProgressMs(node: NodeId): number {
    return this.#snapshotProgressMs.get(node) ?? Number.NEGATIVE_INFINITY;
  }

  /** One pass over the groups. It wakes none and reads no entries. */
  measure(): ReadonlyMap<NodeId, PeerLag> {
    const lags = new Map<NodeId, { debtBytes: number; acknowledgedBytes: number; groups: number[] }>();
    this.#visit((node, groupId, debtBytes) => {
      let lag = lags.get(node);
      if (lag === undefined) {
        lag = { debtBytes: 0, acknowledgedBytes: this.#acknowledgedBytes.get(node) ?? 0, groups: [] };
        lags.set(node, lag);
      }
      lag.debtBytes += debtBytes;
      lag.groups.push(groupId);
    });
    return lags;
  }

  /** Debt by node, without replicas that do not respond: one failed replica does not make its node slow. */
  respondingDebts(): ReadonlyMap<NodeId, number> {
    const debts = new Map<NodeId, number>();
    this.#visit((node, _, debtBytes, isResponding) => {
      if (isResponding) debts.set(node, (debts.get(node) ?? 0) + debtBytes);
    });
    return debts;
  }

  #visit(visit: DebtVisitor): void {
    for (const group of this.#groups.values()) group.followers.forEachDebt(visit);
  }
}
