// What the client concludes from a node's `NOT_LEADER` or `QUORUM_UNAVAILABLE`, and where the operation goes next.
import { errorText } from '../common/errors.js';
import type { AttemptFailure, NoQuorum, Operation } from '../operation.js';
import type { Channel } from '../transport/channel.js';
import type { ClusterMap } from './cluster-map.js';
import type { Routes } from './routes.js';

/**
 * How long after the first `QUORUM_UNAVAILABLE` an operation waits for replicas that neither confirm nor refute it:
 * they are silent, or still name the node that reported it as their leader. This is longer than an election.
 */
const UNDECIDED_MS = 2_000;

/** Applies the nodes' refusals to the routing table. */
export class Redirects {
  readonly #routes: Routes;
  readonly #map: ClusterMap;

  constructor(routes: Routes, map: ClusterMap) {
    this.#routes = routes;
    this.#map = map;
  }

  /** Applies a `NOT_LEADER` hint. Returns the address to retry immediately, or an empty string. */
  afterNotLeader(shard: number, channel: Channel, { leaderAddress, leaderTerm }: AttemptFailure): string {
    const from = this.#routes.advertisedAddress(channel.address);
    if (leaderAddress !== '' && leaderAddress !== from) this.#map.hint(shard, from, leaderAddress, leaderTerm);
    else if (leaderAddress !== '') this.#routes.misrouted.set(shard, leaderAddress);
    const leader = this.#map.leaderOf(shard);
    if (leader === undefined) return '';
    if (this.#routes.misrouted.get(shard) === leader) return this.#routes.proxy()?.address ?? '';
    return leader !== from && this.#routes.channelTo(leader) !== undefined ? leader : '';
  }

  /**
   * Explains why the known leader is unreachable, which is more useful than the `NOT_LEADER` that other nodes return.
   * `address` is set if the cause is a failed connection. Returns undefined if the leader is unknown or reachable.
   */
  unreachableLeader(shard: number): { readonly message: string; readonly address?: string } | undefined {
    const address = this.#map.leaderOf(shard);
    if (address === undefined || this.#routes.channelToLeader(shard) !== undefined) return undefined;
    if (this.#routes.misrouted.get(shard) === address) {
      return { message: `The leader advertises ${address}, but another node responds there; check rpc-advertise` };
    }
    const { lastError, hasConnected, health } = this.#routes.open(address);
    const reason = lastError === undefined || health.isFrozen ? 'no response yet' : errorText(lastError);
    const node = this.#map.nodeAt(address) || '(unknown node)';
    const message = hasConnected
      ? `Leader ${node} is no longer reachable at ${address} (${reason})`
      : `Leader ${node} is unreachable at its advertised address ${address} (${reason}); check rpc-advertise`;
    return { message, address };
  }

  /** Records `QUORUM_UNAVAILABLE`. Returns false if it is final, because the search has led back to this node. */
  noteNoQuorum(operation: Operation, channel: Channel, nowMs: number): boolean {
    const from = this.#routes.advertisedAddress(channel.address);
    this.#map.revertSuccessor(operation.shard, from);
    this.#routes.avoid(channel.address);
    const term = this.#map.termOf(operation.shard);
    const report = { channel, connects: channel.connects, wasForwarded: channel.isProxy };
    operation.noQuorum ??= {
      addresses: new Set(),
      sinceMs: nowMs,
      term,
      replacement: 'untried',
      undecided: undefined,
      ...report,
    };
    const { addresses, sinceMs } = operation.noQuorum;
    if (addresses.has(from) && nowMs - sinceMs >= UNDECIDED_MS) return false;
    addresses.add(from).add(channel.address);
    Object.assign(operation.noQuorum, report);
    return true;
  }

  /**
   * Looks for a node that has a quorum. The one that reported none may be isolated, and also be the client's only
   * source of cluster maps, so the client connects to the group's other replicas.
   *
   * It sends them health checks first. A node without a leader holds an operation for seconds before it refuses it, so
   * asking each with the operation itself would use up the deadline when the quorum is really lost.
   *
   * @returns the channel to try, `later` if some node's state is not known yet, or undefined if there is none
   */
  findQuorum({ shard, noQuorum }: Operation, nowMs: number): Channel | 'later' | undefined {
    const { addresses, sinceMs, term, wasForwarded } = noQuorum!;
    const replicas = this.#map
      .candidatesFor(shard)
      .filter((address) => !addresses.has(address))
      .map((address) => this.#routes.channelTo(address) ?? this.#routes.open(address));
    // A newly elected leader has a quorum, even if another group keeps its node from being ready.
    const elected = this.#map.termOf(shard) > term ? this.#routes.channelToLeader(shard) : undefined;
    if (elected?.isUsable && replicas.includes(elected)) return elected;
    // The client may reach none of the replicas, while another forwarding node does.
    const forwarders = wasForwarded ? [...this.#routes.channels].filter(({ address }) => !addresses.has(address)) : [];
    const others = [...replicas, ...forwarders];
    const readiness = others.map(readinessOf);
    const ready = others[readiness.indexOf(true)];
    const next = ready === undefined || replicas.includes(ready) ? ready : this.#routes.proxy();
    if (next !== undefined && !addresses.has(next.address)) return next;
    if (readiness.includes(undefined) && nowMs - sinceMs < UNDECIDED_MS) return 'later';
    return this.#tryNewConnection(noQuorum!);
  }

  /** The last resort, once for each operation: an address that no node advertises may also lead to another one. */
  #tryNewConnection(search: NoQuorum): Channel | 'later' | undefined {
    const channel = this.#routes.all().find((each) => each === search.channel);
    if (channel === undefined || search.replacement === 'tried' || this.#map.has(channel.address)) return undefined;
    if (channel.connects > search.connects) {
      search.replacement = 'tried';
      search.addresses.delete(channel.address);
      return channel;
    }
    if (search.replacement === 'untried') {
      search.replacement = 'awaited';
      channel.health.stall();
      channel.replace();
    }
    return channel.isReplacing ? 'later' : undefined;
  }
}

/** Whether a channel's node is reachable and ready, or undefined if that is not known yet. */
const readinessOf = ({ state, isOpening, health }: Channel): boolean | undefined => {
  if (isOpening || health.isFrozen) return undefined;
  return state === 'ready' && health.readiness();
};
