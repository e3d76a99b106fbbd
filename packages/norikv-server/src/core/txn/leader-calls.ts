import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError } from '../../domain/node-error.js';
import type { Vote } from '../../domain/txn/step.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { Decisions, Inquiry, PrepareRequest, Resolution, TxnCalls } from '../../ports/txn-calls.js';
import { leaderChanged } from '../contention/locked-key-queue.js';
import type { FailoverWatch } from '../forwarding/failover-watch.js';
import { firstKeyOf } from '../forwarding/forwarded-txn.js';

/** Stale hints can form a cycle. */
const REDIRECTS_MAX = 2;

export interface KnownLeader {
  readonly nodeId: string;
  readonly term: number;
}

export interface LeaderCallsDependencies {
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf'>;
  /** The calls of a node, which may be this one. */
  readonly callsOf: (nodeId: string) => TxnCalls;
  /** As the local replica knows it, if there is one. */
  readonly leaderOf: (group: GroupId) => KnownLeader | undefined;
  readonly failovers: Pick<FailoverWatch, 'add'>;
}

/** Sends each call to the leader of its group. It follows redirects, and leaves all other retries to the caller. */
export class LeaderCalls implements TxnCalls {
  readonly #deps: LeaderCallsDependencies;
  /** For the groups without a local replica: the last node that has served a call. */
  readonly #hints = new Map<GroupId, KnownLeader>();
  #guesses = 0;

  constructor(deps: LeaderCallsDependencies) {
    this.#deps = deps;
  }

  /** A prepare may wait for a long time, so its timeout cannot reveal a frozen leader. */
  prepare(request: PrepareRequest): Promise<Vote | 'busy'> {
    const { peers, failovers } = this.#deps;
    const { group, txn } = request;
    return this.#call(group, (calls, { nodeId, term }) => {
      if (nodeId === peers.nodeId) return calls.prepare(request);
      return new Promise((resolve, reject) => {
        const onFailover = (): void => reject(leaderChanged(group));
        const unwatch = failovers.add(group, nodeId, { key: firstKeyOf(txn)!, term, onFailover });
        void calls.prepare(request).then(resolve, reject).then(unwatch);
      });
    });
  }

  resolve(group: GroupId, resolutions: readonly Resolution[]): Promise<void> {
    return this.#call(group, (calls) => calls.resolve(group, resolutions));
  }

  inquire(home: GroupId, inquiries: readonly Inquiry[]): Promise<Decisions> {
    return this.#call(home, (calls) => calls.inquire(home, inquiries));
  }

  async #call<T>(group: GroupId, send: (calls: TxnCalls, target: KnownLeader) => Promise<T>): Promise<T> {
    const { callsOf, leaderOf } = this.#deps;
    let target = leaderOf(group) ?? this.#hints.get(group) ?? this.#guess(group);
    for (let redirects = 0; ; redirects++) {
      try {
        const response = await send(callsOf(target.nodeId), target);
        this.#hints.set(group, target);
        return response;
      } catch (cause) {
        const { code, leader } = asNodeError(cause);
        this.#hints.delete(group);
        if (code !== 'NOT_LEADER' || leader === undefined || redirects === REDIRECTS_MAX) throw cause;
        target = { nodeId: leader.id, term: leader.term ?? 0 };
      }
    }
  }

  /** Any replica waits for an election or names the leader. The others take turns, because one may be frozen. */
  #guess(group: GroupId): KnownLeader {
    const { peers } = this.#deps;
    const hosts = peers.membersOf(group);
    const reachable = hosts.includes(peers.nodeId) ? [] : peers.reachable().filter((nodeId) => hosts.includes(nodeId));
    return { nodeId: reachable[this.#guesses++ % reachable.length] ?? peers.nodeId, term: 0 };
  }
}
