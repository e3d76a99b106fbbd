// Decides which process is a member when two claim its id, and when refusals by peers make this process exit.
//
// The meta group's registration is the authority. A start that is connected keeps its place, the registered address
// wins over any other, and a start that the meta group has confirmed never exits because of a single peer.
import type { Clock } from 'nori-io';
import { descendsFrom, mayFollow, skipsStarts } from '../../domain/cluster/incarnation.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { dataOutdated, StartupError } from '../../domain/startup-error.js';
import type { MembershipPolicy } from '../../ports/membership.js';

/** Longer than a peer needs to notice that the connection to a previous start is dead. */
const CONFLICT_TIMEOUT_MS = 15_000;
/** How long a doubtful `incarnation` refusal must persist. */
const OUTDATED_TIMEOUT_MS = 5_000;
/** Connections and joins are retried more often than this, so a refusal that is not repeated has ended. */
const REFUSAL_EXPIRY_MS = 4_000;

/** The running node, as the guard sees it. */
export interface GuardedNode {
  /** The peers to which this node has a connection. */
  connected(): readonly string[];
  metaLeader(): string | undefined;
  /** Where gossip last saw a member. */
  gossipAddressOf(nodeId: string): string | undefined;
  fail(error: StartupError): void;
}

export interface IdentityGuardOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  /** Undefined while the data directory is blank. */
  readonly state: () => MetaState | undefined;
}

/** Refusals of one kind that follow each other without a gap. */
class RefusalStreak {
  #firstMs = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  /** Records a refusal and returns the length of the streak. */
  extend(nowMs: number): number {
    if (nowMs - this.#lastMs > REFUSAL_EXPIRY_MS) this.#firstMs = nowMs;
    this.#lastMs = nowMs;
    return nowMs - this.#firstMs;
  }
}

export class IdentityGuard implements MembershipPolicy {
  readonly #options: IdentityGuardOptions;
  readonly #conflicts = new RefusalStreak();
  readonly #outdated = new RefusalStreak();
  /** When each peer last refused this node as outdated. */
  readonly #refusedAtMs = new Map<string, number>();
  #node: GuardedNode | undefined;
  #isAtRegisteredAddress = false;
  #isConfirmed = false;

  constructor(options: IdentityGuardOptions) {
    this.#options = options;
  }

  /** Called once gossip listens. */
  listensAt(gossipAddress: string): void {
    this.#isAtRegisteredAddress = this.isRegisteredAt(this.#options.nodeId, gossipAddress);
  }

  attach(node: GuardedNode): void {
    this.#node = node;
  }

  /** The meta group has registered this start. */
  confirm(): void {
    this.#isConfirmed = true;
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  isRegisteredAt(nodeId: string, gossipAddress: string): boolean {
    return this.#options.state()?.nodes.get(nodeId)?.gossip === gossipAddress;
  }

  isConnected(nodeId: string): boolean {
    return this.#node?.connected().includes(nodeId) ?? false;
  }

  isNewcomer(): boolean {
    return !this.#isConfirmed && !this.#isAtRegisteredAddress;
  }

  /**
   * Whether a peer has the log that it registered, and a start that is or follows the registered one.
   * @param seen the incarnation that this process last accepted from that peer
   */
  accepts(peer: string, shown: string, seen: string | undefined): boolean {
    const node = this.#options.state()?.nodes.get(peer);
    // A node that is only asking to join has acknowledged nothing.
    if (node === undefined) return true;
    if (node.incarnation === '') return seen === undefined || mayFollow(seen, shown);
    return mayFollow(node.incarnation, shown) && descendsFrom(node.incarnation, shown);
  }

  /**
   * Why a start of a peer has to wait; undefined if it does not.
   * @param connected the start of that peer to which this node is connected
   */
  deferral(peer: string, shown: string, connected: string | undefined): string | undefined {
    const registered = this.#options.state()?.nodes.get(peer)?.incarnation ?? '';
    if (shown === connected || registered === '') return undefined;
    if (connected !== undefined) return `another process is connected as "${peer}"`;
    // Either this node's meta state lags, and the leader will update it, or those starts happened in a cloned cluster.
    const leader = this.#node?.metaLeader();
    if (leader === undefined || leader === peer || !skipsStarts(registered, shown)) return undefined;
    return `"${peer}" has had starts that this cluster never registered`;
  }

  /** A gossip join was refused because a live node has this node's id. */
  onIdConflict(error: StartupError): void {
    if (this.#isConfirmed) return;
    const streakMs = this.#conflicts.extend(this.#options.clock.monotonic());
    if (this.isNewcomer() || streakMs >= CONFLICT_TIMEOUT_MS) this.#node?.fail(error);
  }

  /** A peer that this node dialled has deferred it. */
  onDeferred(peer: string, detail: string): void {
    if (this.#isConfirmed || this.#node?.metaLeader() !== undefined) return;
    if (this.#conflicts.extend(this.#options.clock.monotonic()) < CONFLICT_TIMEOUT_MS) return;
    const message =
      `Node ${peer} refuses this node: ${detail}. ` +
      'If this data directory is a copy, name only the nodes of the copy in --join. ' +
      'A new node needs an empty directory and another --node-id.';
    this.#node?.fail(new StartupError('NODE_ID_IN_USE', message));
  }

  /** A peer that this node dialled has refused its incarnation. @param shown the peer's own incarnation */
  onOutdated(peer: string, shown: string): void {
    const node = this.#node;
    // A peer that this node would refuse in turn belongs to a diverged copy of the cluster.
    const isMember = this.accepts(peer, shown, undefined);
    if (node === undefined || (this.#isConfirmed && !isMember)) return;
    const nowMs = this.#options.clock.monotonic();
    this.#refusedAtMs.set(peer, nowMs);
    const streakMs = this.#outdated.extend(nowMs);
    const refusers = [...this.#refusedAtMs.values()].filter((atMs) => nowMs - atMs <= REFUSAL_EXPIRY_MS).length;
    const others = (this.#options.state()?.nodes.size ?? 0) - 1;
    const isShutOut = node.metaLeader() === undefined;
    const isCredible = isMember && this.isRegisteredAt(peer, node.gossipAddressOf(peer) ?? '');
    const isRefused =
      (isShutOut && refusers > others / 2) ||
      (!this.#isConfirmed && (isCredible || (isShutOut && streakMs >= OUTDATED_TIMEOUT_MS)));
    if (isRefused) node.fail(dataOutdated(`Node ${peer} has seen newer data from this node`));
  }
}
