import type { PeerTransport } from 'nori-raft';
import type { PeerEvent } from 'nori-raft/tcp-transport';
import type { NodeTransport } from '../adapters/peer/peer-transport.js';
import { StartQuarantine } from '../adapters/peer/start-quarantine.js';
import { noPeers } from '../adapters/raft/no-peers.js';
import { PeerCallHandlers } from '../core/cluster/peer-call-handlers.js';
import { PeerRefusals } from '../core/cluster/peer-refusals.js';
import { SuccessionMonitor } from '../core/cluster/succession-monitor.js';
import { META_GROUP } from '../domain/cluster/groups.js';
import { incarnationOf, successorNumber, withSuccessorNumber } from '../domain/cluster/incarnation.js';
import type { ClusterContext } from './cluster-context.js';
import { resolveWildcard } from './local-descriptor.js';
import { makeTransport, validAddresses } from './peer-links.js';

/** What exists only once the Raft log is open, because the incarnation contains the log's ID. */
interface Connection {
  readonly incarnation: string;
  /** Undefined if the node runs alone. */
  readonly transport: NodeTransport | undefined;
}

const quarantineOf = ({ options, directory, state, events }: ClusterContext): StartQuarantine | undefined => {
  const { nodeId } = directory;
  // A restored directory may be the second of a member that has voted.
  const mayHaveVoted = state().nodes.get(nodeId)?.incarnation || state().awaitsFirstStart(nodeId);
  if (state().nodes.size <= 1 || !mayHaveVoted || options.isRestart) return undefined;
  return new StartQuarantine({
    clock: options.clock,
    expected: () => [...state().nodes.keys()].filter((id) => id !== nodeId && directory.presence(id) === 'alive'),
    onEnd: () => events.emit('quarantineEnded'),
  });
};

/** A node's connections to its peers: whom it accepts, who serves their calls, and who learns of their events. */
export class PeerNetwork {
  /** A call whose handler is not installed yet fails with `UNAVAILABLE`. */
  readonly handlers = new PeerCallHandlers();
  /** Undefined if the node runs alone. */
  readonly succession: SuccessionMonitor | undefined;
  readonly #cluster: ClusterContext;
  readonly #refusals: PeerRefusals;
  /** Undefined if this node has no peers, or has never acknowledged anything to them. */
  readonly #quarantine: StartQuarantine | undefined;
  #connection: Connection | undefined;

  constructor(cluster: ClusterContext) {
    const { options, bootstrap, directory, membership, guard, replacement, state, log, events } = cluster;
    const { clock, logger } = options;
    const { clusterId } = bootstrap;
    this.#cluster = cluster;
    this.#refusals = new PeerRefusals(guard, logger);
    guard.attach({
      connected: () => this.transport?.reachable() ?? [],
      metaLeader: () => log()?.control(META_GROUP)?.leaderNode,
      gossipAddressOf: (nodeId) => directory.seen.get(nodeId)?.address ?? directory.storedGossipOf(nodeId),
      fail: (error) => events.emit('failed', error),
    });
    this.#quarantine = quarantineOf(cluster);
    this.succession =
      membership && new SuccessionMonitor({ clock, logger, clusterId, directory, membership, replacement, state });
  }

  /** Undefined before {@link connect}, and if the node runs alone. */
  get transport(): NodeTransport | undefined {
    return this.#connection?.transport;
  }

  /** Empty before {@link connect}. */
  get incarnation(): string {
    return this.#connection?.incarnation ?? '';
  }

  /** A node that leads the meta group without sending anything is its only voter, so no leader can check its log. */
  get isQuarantined(): boolean {
    return this.#quarantine?.isActive === true && this.#cluster.log()?.control(META_GROUP)?.leads !== true;
  }

  /** Creates the transport, and returns it as Raft uses it. */
  connect(logId: string): PeerTransport {
    const { options, directory, membership, state } = this.#cluster;
    const registered = state().nodes.get(directory.nodeId)?.incarnation;
    const { start, memberNumber } = options.dataDir.identity!;
    const incarnation = withSuccessorNumber(incarnationOf(logId, start, registered), memberNumber);
    directory.useMetaState(state);
    const transport = membership && this.#makeTransport(incarnation);
    this.#connection = { incarnation, transport };
    if (transport === undefined) return noPeers(directory.nodeId);
    transport.setPeers(validAddresses(directory, options.config));
    return this.#quarantine?.wrap(transport) ?? transport;
  }

  #makeTransport(incarnation: string): NodeTransport {
    const { options, bootstrap, guard, fence, state, isLayoutOutdated } = this.#cluster;
    return makeTransport(options, bootstrap.clusterId, incarnation, {
      accepts: (peer, shown, known) => guard.accepts(peer, shown, known),
      deferral: (peer, shown, connected) => guard.deferral(peer, shown, connected),
      excludes: (peer) => fence.excludes(peer) || this.succession!.excludes(peer),
      isSplit: () => state().split.phase === 'done' && !isLayoutOutdated(),
      handler: (from, method, body) => this.handlers.handle(method, body, from),
      onEvent: (event) => this.#onPeerEvent(event),
    });
  }

  /** Gossips the address on which the transport listens. */
  announceAddress(): void {
    if (this.transport === undefined) return;
    const { options, directory, membership } = this.#cluster;
    const { client } = directory.descriptor.stores[0]!;
    const peer = options.config.peerAdvertise || resolveWildcard(this.transport.address, membership!.address);
    directory.announce({ stores: [{ client, peer }] });
  }

  /** Gives the transport the members' present addresses and successors. */
  updatePeers(): void {
    const { options, directory, state } = this.#cluster;
    const { transport } = this;
    if (transport === undefined) return;
    transport.setPeers(validAddresses(directory, options.config));
    for (const { id, incarnation } of state().nodes.values()) transport.setSuccessor(id, successorNumber(incarnation));
  }

  #onPeerEvent(event: PeerEvent): void {
    if (event.type === 'connected' && this.transport?.isApplicant(event.peer)) return;
    if (event.type === 'connected' && event.lane === 'control') {
      this.#cluster.options.onPeerConnected();
      this.#cluster.log()?.firstElections.onPeerConnected();
    }
    this.#quarantine?.onPeerEvent(event);
    if (event.type === 'refused' && event.reason === 'cluster' && event.direction === 'out' && event.peer) {
      this.succession?.onForeignPeer(event.peer);
    }
    if (event.type === 'refused' && event.tlsProblem === undefined) this.#refusals.handle(event);
  }

  /** The Raft log closes the transport. */
  close(): void {
    this.succession?.close();
    this.#quarantine?.close();
  }
}
