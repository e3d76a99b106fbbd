import type { Clock } from 'nori-io';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import type { NodeError } from '../../domain/node-error.js';
import {
  decodeResults,
  encodeForwarded,
  type ForwardedGet,
  type ForwardedResult,
  type ForwardedScan,
} from '../../domain/peer-calls/forwarded-operation.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { KvOperations, ScanPage, ScanQuery } from '../../ports/kv.js';
import { PEER_METHOD } from '../../ports/peer-calls.js';
import { missingResult } from '../forwarding/forwarding-loop.js';
import type { Router } from '../requests/router.js';
import type { LeaderConfirmations } from './leader-confirmations.js';
import type { PeerRoutes } from './peer-routes.js';

export interface InitialReadsDependencies {
  /** Reaches the leaders to which this node has a link. */
  readonly operations: Pick<KvOperations, 'get' | 'scan'>;
  /** Undefined: there are no other nodes. */
  readonly routes: PeerRoutes | undefined;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'membersOf'>;
  readonly leaders: LeaderConfirmations;
  readonly router: Router;
  readonly clock: Clock;
}

/**
 * The gets and scans of initial states. They are ordinary reads, unless a link is down. A read of one group then goes
 * to the leader that the watches have found, and a scan of all groups is left to the relaying node.
 */
export class InitialReads {
  readonly #deps: InitialReadsDependencies;

  constructor(deps: InitialReadsDependencies) {
    this.#deps = deps;
  }

  /** @throws NodeError */
  async get(key: Uint8Array, deadlineMs: number): Promise<ScanEntry | undefined> {
    const target = this.#leaderToCall(this.#deps.router.groupOf(key));
    if (target === undefined) return this.#unlessRerouted(this.#ordinaryGet(key, deadlineMs));
    const result = await this.#forward(
      target,
      { kind: 'get', key, consistency: 'linearizable', maxStalenessMs: 0 },
      deadlineMs,
    );
    if (result?.kind === 'absent') return undefined;
    if (result?.kind !== 'value') throw missingResult();
    return { key, value: result.value, version: result.version, expiresAtMs: result.expiresAtMs };
  }

  /** @throws NodeError */
  async scan(query: ScanQuery): Promise<ScanPage> {
    const group = this.#deps.router.groupOfPrefix(query.prefix);
    const target = group === undefined ? this.#relayOfAnyLeader() : this.#leaderToCall(group);
    if (target === undefined) return this.#unlessRerouted(this.#deps.operations.scan(query));
    const result = await this.#forward(target, { ...query, kind: 'scan' }, query.deadlineMs);
    if (result?.kind !== 'page') throw missingResult();
    return result.page;
  }

  /** Any replica counts, because ordinary forwarding may depend on its hint to find the leader. */
  #leaderToCall(group: GroupId): string | undefined {
    const { routes, peers, leaders } = this.#deps;
    const leader = leaders.leaderOf(group);
    const isCut = peers.membersOf(group).some((nodeId) => routes?.relayOf(nodeId) !== undefined);
    return isCut && leader !== peers.nodeId ? leader : undefined;
  }

  #relayOfAnyLeader(): string | undefined {
    const { routes, leaders, router } = this.#deps;
    for (let at = 0; at < router.groupCount; at++) {
      const leader = leaders.leaderOf(groupIdAt(at));
      const via = leader === undefined ? undefined : routes?.relayOf(leader);
      if (via !== undefined) return via;
    }
    return undefined;
  }

  #unlessRerouted<T>(read: Promise<T>): Promise<T> {
    return this.#deps.routes?.unlessRerouted(read) ?? read;
  }

  #ordinaryGet(key: Uint8Array, deadlineMs: number): Promise<ScanEntry | undefined> {
    return new Promise((resolve, reject) => {
      const value = (_tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void =>
        resolve({ key, value, version: { term, index }, expiresAtMs });
      const absent = (): void => resolve(undefined);
      const sink = { value, absent, written: absent, failed: (_tag: number, error: NodeError) => reject(error) };
      this.#deps.operations.get(key, 'linearizable', deadlineMs, sink, 0);
    });
  }

  async #forward(
    target: string,
    operation: ForwardedGet | ForwardedScan,
    deadlineMs: number,
  ): Promise<ForwardedResult | undefined> {
    const timeoutMs = Math.max(1, Math.ceil(deadlineMs - this.#deps.clock.monotonic()));
    const body = encodeForwarded({ timeoutMs, operation });
    const [result] = decodeResults(await this.#deps.routes!.poll(target, PEER_METHOD.forward, body, timeoutMs));
    if (result?.kind === 'failed') throw result.error;
    return result;
  }
}
