// Decides which process is a member when two claim its id, and when refusals by peers make this process exit.
//
// Raft is safe only if a replica remembers its votes and its log. A node ID does not prove that: an operator can clone
// a disk, or restore an old image. For example, n2 acknowledges a write, and is then started from yesterday's image. It
// could now help to elect a leader that lacks the write. So each start of a node presents an *incarnation*, the
// identity of its log and its start count, and peers refuse one that does not follow the last that they know.
//
// Letting the newest process win would let a clone displace a healthy member. Exiting at any refusal would let one
// outdated peer stop it.
//
// The meta group's registration is the authority. A start that is connected keeps its place, the registered address
// wins over any other, and a start that the meta group has confirmed never exits because of a single peer.
// A successor, which the meta group has admitted under the id of a lost or removed member, wins over that member.
import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import {
  descendsFrom,
  isApplicant,
  mayFollow,
  skipsStarts,
  successorNumber,
} from '../../domain/cluster/incarnation.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { dataOutdated, StartupError } from '../../domain/startup-error.js';
import type { MembershipPolicy } from '../../ports/membership.js';

/** Longer than a peer needs to notice that the connection to a previous start is dead. */
const CONFLICT_TIMEOUT_MS = 15_000;
/** How long a doubtful `incarnation` refusal must persist. */
const OUTDATED_TIMEOUT_MS = 5_000;
/** Connections and joins are retried more often than this, so a refusal that is not repeated has ended. */
const REFUSAL_EXPIRY_MS = 4_000;
/** The code that starts the detail of a refusal by a peer that knows a successor (docs/formats/peer-connection.md). */
const REPLACED = 'REPLACED:';

/** The running node, as the guard sees it. */
export interface GuardedNode {
  /** The peers to which this node has a connection. */
  connected(): readonly MemberId[];
  metaLeader(): MemberId | undefined;
  /** Where gossip last saw a member. */
  gossipAddressOf(nodeId: MemberId): string | undefined;
  fail(error: StartupError): void;
}

export interface IdentityGuardOptions {
  readonly nodeId: MemberId;
  readonly clock: Clock;
  /** Undefined while the data directory is blank. */
  readonly state: () => MetaState | undefined;
  /** This node's member number, if it is a successor. */
  readonly memberNumber?: () => number | undefined;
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
  #isReplaced = false;

  constructor(options: IdentityGuardOptions) {
    this.#options = options;
  }

  /** Called once gossip listens. */
  listensAt(gossipAddress: string): void {
    this.#isAtRegisteredAddress = this.isRegisteredAt(this.#options.nodeId, gossipAddress);
  }

  attach(node: GuardedNode): void {
    this.#node = node;
    if (this.#isReplaced) node.fail(this.#replaced('The meta group'));
  }

  /**
   * Whether this node may act on a meta state. It must not if the state lists another member under its id, because it
   * would take that member's replicas, and so its votes, for its own. If that member is a later one, this node exits.
   */
  mayUse(state: MetaState): boolean {
    const { nodeId, memberNumber } = this.#options;
    const registered = state.nodes.get(nodeId)?.incarnation;
    if (registered === undefined) return true;
    const listed = successorNumber(registered);
    const own = memberNumber?.() ?? 0;
    if (listed > own) {
      this.#isReplaced = true;
      this.#node?.fail(this.#replaced('The meta group'));
    }
    return listed === own;
  }

  #replaced(source: string): StartupError {
    return new StartupError(
      'DATA_OUTDATED',
      `${source} reports that an empty node has replaced ${this.#options.nodeId} since this data directory was last ` +
        'used. The cluster no longer needs the directory. Start the node with its current directory, or an empty one.',
    );
  }

  /** The meta group has registered this start. */
  confirm(): void {
    this.#isConfirmed = true;
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  isRegisteredAt(nodeId: MemberId, gossipAddress: string): boolean {
    return this.#options.state()?.nodes.get(nodeId)?.gossip === gossipAddress;
  }

  isConnected(nodeId: MemberId): boolean {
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
    if (node === undefined || isApplicant(shown)) return true;
    // This node's meta state lags. `deferral` decides whether to wait for it.
    if (successorNumber(shown) > successorNumber(node.incarnation)) return true;
    if (node.incarnation === '') return seen === undefined || mayFollow(seen, shown);
    return mayFollow(node.incarnation, shown) && descendsFrom(node.incarnation, shown);
  }

  /**
   * Why a start of a peer has to wait; undefined if it does not.
   * @param connected the start of that peer to which this node is connected
   */
  deferral(peer: string, shown: string, connected: MemberId | undefined): string | undefined {
    const registered = this.#options.state()?.nodes.get(peer)?.incarnation ?? '';
    if (shown === connected || registered === '') return undefined;
    const succession = successorNumber(shown) - successorNumber(registered);
    if (succession < 0 && !isApplicant(shown)) return `${REPLACED} an empty node has replaced "${peer}"`;
    // An applicant never keeps a member out.
    if (connected !== undefined && (isApplicant(shown) || !isApplicant(connected))) {
      return `another process is connected as "${peer}"`;
    }
    // Either this node's meta state lags, and the leader will update it, or those starts happened in a cloned cluster.
    const leader = this.#node?.metaLeader();
    if (leader === undefined || leader === peer) return undefined;
    if (succession > 0) return `this node has not heard yet that "${peer}" was replaced`;
    return skipsStarts(registered, shown) ? `"${peer}" has had starts that this cluster never registered` : undefined;
  }

  /** A gossip join was refused because a live node has this node's id. */
  onIdConflict(error: StartupError): void {
    if (this.#isConfirmed) return;
    const streakMs = this.#conflicts.extend(this.#options.clock.monotonic());
    if (this.isNewcomer() || streakMs >= CONFLICT_TIMEOUT_MS) this.#node?.fail(error);
  }

  /** A peer that this node dialled has deferred it. @param shown the peer's own incarnation */
  onDeferred(peer: string, detail: string, shown = ''): void {
    if (detail.startsWith(REPLACED)) {
      this.#onRefused(peer, shown, this.#replaced(`Node ${peer}`));
      return;
    }
    if (this.#isConfirmed || this.#node?.metaLeader() !== undefined) return;
    if (this.#conflicts.extend(this.#options.clock.monotonic()) < CONFLICT_TIMEOUT_MS) return;
    const message =
      `Node ${peer} refuses this node: ${detail}. ` +
      'If this data directory is a copy, name only the nodes of the copy in --join. ' +
      'An additional node needs an empty directory and another --node-id.';
    this.#node?.fail(new StartupError('NODE_ID_IN_USE', message));
  }

  /** A peer that this node dialled has refused its incarnation. @param shown the peer's own incarnation */
  onOutdated(peer: string, shown: string): void {
    if (this.#mayLackRegistration(peer, shown)) return;
    this.#onRefused(peer, shown, dataOutdated(`Node ${peer} has seen newer data from this node`));
  }

  /**
   * Whether this node's log is registered, and the peer may not know that: it is in its first start after a restore.
   * Such a peer trusts the first log that it sees under an id, which can be a second restore of this member.
   */
  #mayLackRegistration(peer: string, shown: string): boolean {
    const state = this.#options.state();
    const isRegistered = Boolean(state?.nodes.get(this.#options.nodeId)?.incarnation);
    return isRegistered && state?.awaitsFirstStart(peer) === true && !skipsStarts('', shown);
  }

  #onRefused(peer: string, shown: string, error: StartupError): void {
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
    // A restored state has no addresses. The peer knows another log under this ID, so the plan was run twice.
    const isRestored = this.#options.state()?.awaitsFirstStart(this.#options.nodeId) === true;
    const isCredible = isMember && (isRestored || this.isRegisteredAt(peer, node.gossipAddressOf(peer) ?? ''));
    const isRefused =
      (isShutOut && refusers > others / 2) ||
      (!this.#isConfirmed && (isCredible || (isShutOut && streakMs >= OUTDATED_TIMEOUT_MS)));
    if (isRefused) node.fail(error);
  }
}
