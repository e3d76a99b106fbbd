import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { NodeError } from '../../domain/node-error.js';

export const REPORT_INTERVAL_MS = 1_000;
/** A report ends by itself, because the one that would clear it can be lost or overtaken. */
const REPORT_VALID_MS = 5_000;

export interface FullDisksDependencies {
  readonly clock: Clock;
  /** The other nodes that this one is connected to. */
  readonly reachable: () => readonly string[];
  /** The nodes of a group's other voters. */
  readonly otherVoters: (group: GroupId) => readonly string[];
  /** Sends this node's report, which may be lost. */
  readonly send: (to: string, isFull: boolean) => void;
}

/**
 * Tells the other nodes while this one's disk is full, and keeps their reports.
 *
 * A follower with a full disk stores its leader's entries in its reserve, and falls silent when that is used up. A
 * leader therefore refuses the writes that it could commit only with such a follower. Otherwise the group would lose
 * its quorum, and with it its reads (docs/rules.md, 12).
 */
export class FullDisks {
  readonly #deps: FullDisksDependencies;
  /** The nodes with a full disk, each with the timer that ends its report. */
  readonly #full = new Map<string, TimerHandle>();
  /** Cached until the next report. */
  readonly #refusals = new Map<GroupId, NodeError | undefined>();
  /** Set while this node's disk is full. */
  #nextReport: TimerHandle | undefined;

  constructor(deps: FullDisksDependencies) {
    this.#deps = deps;
  }

  /** Sets the state of this node's disk. */
  setFull(isFull: boolean): void {
    if (isFull !== (this.#nextReport !== undefined)) this.#report({ isFull });
  }

  #report({ isFull }: { readonly isFull: boolean }): void {
    const { clock, reachable, send } = this.#deps;
    this.#nextReport?.cancel();
    this.#nextReport = isFull
      ? clock.setTimer(REPORT_INTERVAL_MS, () => this.#report({ isFull: true }), { unref: true })
      : undefined;
    for (const nodeId of reachable()) send(nodeId, isFull);
  }

  /** Takes the report of another node. */
  accept(nodeId: string, isFull: boolean): void {
    this.#refusals.clear();
    this.#full.get(nodeId)?.cancel();
    this.#full.delete(nodeId);
    if (!isFull) return;
    const expiry = this.#deps.clock.setTimer(REPORT_VALID_MS, () => this.accept(nodeId, false), { unref: true });
    this.#full.set(nodeId, expiry);
  }

  /** Why a group that this node leads takes no writes, although this node has space. */
  refusalOf(group: GroupId): NodeError | undefined {
    if (this.#full.size === 0) return undefined;
    if (!this.#refusals.has(group)) this.#refusals.set(group, this.#judge(group));
    return this.#refusals.get(group);
  }

  #judge(group: GroupId): NodeError | undefined {
    const others = this.#deps.otherVoters(group);
    const reachable = this.#deps.reachable();
    const full = others.filter((nodeId) => this.#full.has(nodeId));
    const writable = others.filter((nodeId) => !this.#full.has(nodeId) && reachable.includes(nodeId));
    if (full.length === 0 || 2 * (writable.length + 1) > others.length + 1) return undefined;
    return new NodeError(
      'RESOURCE_EXHAUSTED',
      `The disk is full on ${distinctHosts(full).join(', ')}, so no majority of Raft group ${group} can store ` +
        'the write. It was not applied. Free some space to resume writes.',
    );
  }

  close(): void {
    this.#nextReport?.cancel();
    for (const expiry of this.#full.values()) expiry.cancel();
  }
}
