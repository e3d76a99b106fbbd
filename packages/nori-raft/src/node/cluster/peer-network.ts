import type { Lane, PeerReceiver, PeerTransport } from '../../multi/ports.js';
import { mayUse } from '../../tcp/exposure.js';
import { ownCertificateProblem } from '../../tcp/own-certificate.js';
import { type PeerCertificates, type PeerEvent, TcpTransport } from '../../tcp-transport.js';
import { isRemoved, type Member, type MemberTable, memberById, NO_MEMBERS } from '../members.js';
import {
  type Announcement,
  type Batch,
  decodeMessage,
  encodeMessage,
  isNodeFrame,
  type Outcomes,
  type ReplicaProgress,
  type TransferRequest,
} from '../messages.js';
import { type NodeSettings, randomId } from '../options.js';

/** The cluster ID of the handshake, which an empty node must be able to pass. Announcements carry the real one. */
const HANDSHAKE_CLUSTER = 'RaftNode';
/** In election timeouts: the time between announcements, and how long one counts as current. */
const ANNOUNCE_TIMEOUTS = 0.25;
const CURRENT_TIMEOUTS = 2;

/** An announcement and its sender. */
export interface PeerReport extends Announcement {
  readonly id: string;
  readonly incarnation: string;
  /** From the handshake: the incarnation, and a number that is new at each start. */
  readonly process: string;
}

interface Peer {
  /** The address that is being dialled. */
  address?: string | undefined;
  hasDialFailed?: boolean;
  /** The process at the other end of each incoming connection, and of the outgoing control connection. */
  readonly processes: Partial<Record<Lane | 'out', string | undefined>>;
  report?: PeerReport | undefined;
  heardMs: number;
  /** Why the last connection failed. */
  problem?: string | undefined;
  /** The peer runs, but the last handshake failed. `rival`: each has removed the other. */
  refusal?: 'handshake' | 'rival' | undefined;
}

export interface NetworkListener {
  progress(): ReplicaProgress;
  /** The parts of an announcement that describe the machine. */
  describe?(): Pick<Announcement, 'machine' | 'initial'>;
  onReport(report: PeerReport): void;
  onMessage?(from: string, message: Outcomes | TransferRequest): void;
  onTable?(table: MemberTable): void;
  /** A member has forwarded this entry. */
  onBatch(batch: Batch, data: Uint8Array): void;
  /** A peer's table lists this node's directory as removed. */
  onRemoved(by: string): void;
  /** `close` waits for this too. */
  onClose?(): Promise<void>;
  warn(message: string): void;
}

/**
 * The connections of a node, and what it knows of its peers.
 *
 * A fixed list of peers is not enough. A member that was down must accept a leader that joined meanwhile, and an empty
 * node must hear from a cluster that it does not belong to yet. So:
 *
 * 1. The handshake accepts any node, except a removed directory and a second process under a connected member's ID.
 * 2. Each node regularly announces its address, its cluster and the newest member table that it knows.
 * 3. Raft's frames pass only from a process that has announced this node's cluster. Two histories thus never meet.
 * 4. A peer is dialled at its configured, announced and replicated addresses in turn, until one works.
 */
export class PeerNetwork implements PeerTransport {
  readonly nodeId: string;
  /** Empty until the node belongs to a cluster. */
  clusterId = '';
  /** The newest table that this node has applied or heard of. All are committed. */
  table = NO_MEMBERS;
  /** The last announcement from a member of any cluster, however old. */
  lastMemberReport: PeerReport | undefined;
  /** Further nodes to dial, because they are about to be added. */
  readonly candidates = new Set<Pick<Member, 'id' | 'address'>>();
  readonly #settings: NodeSettings;
  readonly #incarnation: string;
  readonly #listener: NetworkListener;
  readonly #tcp: TcpTransport;
  readonly #peers = new Map<string, Peer>();
  #announcedMs = Number.NEGATIVE_INFINITY;

  constructor(settings: NodeSettings, incarnation: string, listener: NetworkListener) {
    const { id, listen, clock, random, net, tls, electionTimeoutMs } = settings;
    this.nodeId = id;
    this.#settings = settings;
    this.#incarnation = incarnation;
    this.#listener = listener;
    this.#tcp = new TcpTransport({
      nodeId: id,
      clusterId: HANDSHAKE_CLUSTER,
      incarnation: `${incarnation}.${randomId(settings).toString(16)}`,
      listen,
      clock,
      random,
      net,
      ...(tls && { tls }),
      insecure: settings.insecure,
      acceptsUnknownPeers: true,
      retryDelayMinMs: electionTimeoutMs / 10,
      retryDelayMaxMs: electionTimeoutMs / 2,
      acceptIncarnation: (_peer, process) => !isRemoved(this.table, incarnationOf(process)),
      deferIncarnation: (peer, process, connected) => this.#conflictOf(peer, process, connected),
      onEvent: (event) => this.#onEvent(event),
    });
  }

  async start(receiver: PeerReceiver): Promise<void> {
    await this.#tcp.start({ ...receiver, onFrame: (from, lane, frame) => this.#receive(receiver, from, lane, frame) });
    this.#checkCertificates(this.#settings.tls);
    this.announce();
  }

  send(to: string, lane: Lane, frame: Uint8Array, isResponse?: boolean): boolean {
    return this.#tcp.send(to, lane, frame, isResponse);
  }

  /** Like `send`, but drops the frame while the peer is not connected, so that its fate is known. */
  forward(to: string, frame: Uint8Array): boolean {
    return this.#peers.get(to)?.processes.out !== undefined && this.send(to, 'bulk', frame);
  }

  queuedBytes(to: string, lane: Lane): number {
    return this.#tcp.queuedBytes(to, lane);
  }

  reachable(): Iterable<string> {
    return this.#tcp.reachable();
  }

  setCertificates(certificates: PeerCertificates): void {
    this.#tcp.setCertificates(certificates);
    this.#checkCertificates(certificates);
  }

  /** The check only warns, because the peers may have other options, and because a running node may never use TLS. */
  #checkCertificates(certificates: PeerCertificates | undefined): void {
    if (certificates === undefined) return;
    const { ca, cert, key } = certificates;
    const { tls, clock } = this.#settings;
    const problem = ownCertificateProblem(this.nodeId, { ...tls, ca, cert, key }, clock.now());
    if (problem !== undefined) this.#listener.warn(`Peers will refuse this node's TLS certificate: ${problem}.`);
  }

  async close(): Promise<void> {
    await Promise.all([this.#tcp.close(), this.#listener.onClose?.()]);
  }

  /** The current announcement of a node; undefined if it is silent or has disconnected. */
  reportOf(id: string): PeerReport | undefined {
    const { clock, electionTimeoutMs } = this.#settings;
    const peer = this.#peers.get(id);
    if (peer === undefined || clock.monotonic() - peer.heardMs > CURRENT_TIMEOUTS * electionTimeoutMs) return undefined;
    return peer.report?.process === peer.processes.control ? peer.report : undefined;
  }

  get reports(): PeerReport[] {
    return [...this.#peers.keys()].flatMap((id) => this.reportOf(id) ?? []);
  }

  /** Like {@link reportOf}, if this node also has a connection to that process. */
  connectedTo(id: string): PeerReport | undefined {
    const report = this.reportOf(id);
    return report?.process === this.#peers.get(id)?.processes.out ? report : undefined;
  }

  /** Whether a member runs with its own directory, and is connected in both directions. */
  isUp({ id, incarnation }: Member): boolean {
    if (incarnation === this.#incarnation) return true;
    const report = this.connectedTo(id);
    return report?.incarnation === incarnation && report.clusterId === this.clusterId;
  }

  /** A node's ID, with the reason why it does not take part. */
  describe(id: string): string {
    const peer = this.#peers.get(id);
    const report = this.connectedTo(id);
    if (report === undefined) return `${id} at ${peer?.address} (${peer?.problem ?? 'no response'})`;
    return `${id} (its directory ${report.clusterId === '' ? 'is empty' : 'belongs to another cluster or member'})`;
  }

  /** The nodes that run, but with which the handshake fails. */
  get refusingPeers(): string[] {
    return [...this.#peers].filter(([, { refusal }]) => refusal === 'handshake').map(([id]) => id);
  }

  /** Describes a second cluster that has split off from this one. */
  get rivalry(): string | undefined {
    const rival = [...this.#peers].find(([, { refusal }]) => refusal === 'rival')?.[0];
    if (rival === undefined) return undefined;
    return (
      `${rival} and this node were recovered separately, and are two clusters with different data. Choose one, and ` +
      'add the nodes of the other to it with empty directories.'
    );
  }

  /** Adopts a table of this cluster if it is newer. */
  learn(table: MemberTable): void {
    if (table.version <= this.table.version) return;
    this.table = table;
    this.#listener.onTable?.(table);
    this.#announcedMs = Number.NEGATIVE_INFINITY;
  }

  tick(nowMs: number): void {
    if (nowMs - this.#announcedMs >= ANNOUNCE_TIMEOUTS * this.#settings.electionTimeoutMs) this.announce();
  }

  /** Updates the addresses to dial, and sends all peers an announcement. */
  announce(): void {
    this.#announcedMs = this.#settings.clock.monotonic();
    for (const id of this.#settings.peers.keys()) this.#peer(id);
    for (const { id } of [...this.table.members, ...this.candidates]) this.#peer(id);
    this.#peers.delete(this.nodeId);
    const addresses = new Map<string, string>();
    for (const [id, peer] of this.#peers) {
      this.#chooseAddress(id, peer);
      if (peer.address !== undefined) addresses.set(id, peer.address);
      else if (peer.processes.control === undefined && peer.processes.bulk === undefined) this.#peers.delete(id);
    }
    this.#tcp.setPeers(addresses);
    this.#announceTo([...this.#tcp.reachable()]);
  }

  #announceTo(ids: readonly string[]): void {
    const { address, peers } = this.#settings;
    const frame = encodeMessage({
      kind: 'announcement',
      address,
      peers: [...peers.keys()].sort(),
      clusterId: this.clusterId,
      table: this.table,
      progress: this.#listener.progress(),
      ...this.#listener.describe?.(),
    });
    for (const id of ids) this.send(id, 'control', frame);
  }

  /** Whether a process has a member's ID, but belongs to another cluster. It must not divert that member's traffic. */
  #isStranger({ id, clusterId }: PeerReport): boolean {
    return clusterId !== '' && clusterId !== this.clusterId && memberById(this.table, id) !== undefined;
  }

  #addressesOf(id: string): string[] {
    const report = this.reportOf(id);
    const addresses = [
      ...[...this.candidates].filter((candidate) => candidate.id === id).map(({ address }) => address),
      this.#settings.peers.get(id),
      report === undefined || this.#isStranger(report) ? undefined : report.address,
      memberById(this.table, id)?.address,
    ];
    return [...new Set(addresses)].filter((address) => address !== undefined);
  }

  #chooseAddress(id: string, peer: Peer): void {
    const known = this.#addressesOf(id);
    // A member with `insecure` may have added or announced an address that this node must not dial.
    const addresses = known.filter((address) => mayUse(this.#settings, address));
    if (addresses.length === 0 && known.length > 0) {
      this.#listener.warn(
        `This node does not dial ${id} at ${known[0]}: beyond loopback it needs tls or insecure: true.`,
      );
    }
    const position = addresses.indexOf(peer.address!);
    const { out } = peer.processes;
    const report = this.reportOf(id);
    const isOther = report !== undefined && (report.process === out) === this.#isStranger(report);
    const isWrong = out === undefined ? peer.hasDialFailed : isOther;
    if (isWrong || position < 0) peer.address = addresses[(position + 1) % addresses.length];
    peer.hasDialFailed = false;
  }

  #peer(id: string): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) this.#peers.set(id, (peer = { processes: {}, heardMs: 0 }));
    return peer;
  }

  #receive(receiver: PeerReceiver, from: string, lane: Lane, frame: Uint8Array): void {
    const peer = this.#peer(from);
    const process = peer.processes[lane]!;
    const isOfCluster = peer.report?.process === process && peer.report.clusterId === this.clusterId;
    if (!isNodeFrame(frame)) {
      if (isOfCluster) receiver.onFrame(from, lane, frame);
      return;
    }
    const message = decodeMessage(frame);
    if (message?.kind === 'announcement') {
      this.#receiveReport(peer, { ...message, id: from, process, incarnation: incarnationOf(process) });
    } else if (message !== undefined && isOfCluster) {
      if (message.kind === 'batch') this.#listener.onBatch(message, frame);
      else if (message.kind !== 'recovery') this.#listener.onMessage?.(from, message);
    }
  }

  #receiveReport(peer: Peer, report: PeerReport): void {
    const from = report.id;
    // Do not wait for a dial to its old address, which may take seconds to fail.
    const hasMoved =
      peer.processes.out === undefined &&
      !this.#isStranger(report) &&
      !this.#addressesOf(from).includes(report.address);
    if (hasMoved && (this.clusterId !== '' || !this.#settings.peers.has(from))) peer.address = report.address;
    peer.report = report;
    if (report.clusterId !== '') this.lastMemberReport = report;
    peer.heardMs = this.#settings.clock.monotonic();
    if (isRemoved(this.table, report.incarnation)) return;
    if (report.clusterId === this.clusterId) this.learn(report.table);
    if (isRemoved(report.table, this.#incarnation)) this.#listener.onRemoved(from);
    else this.#listener.onReport(report);
  }

  /** A process must not take the connections of a running member. */
  #conflictOf(id: string, process: string, connected: string | undefined): string | undefined {
    const member = memberById(this.table, id);
    if (member === undefined) return undefined;
    // Another directory must not even while this node dials a wrong address, or the member could never correct that.
    const isHeard = this.reportOf(id)?.incarnation === member.incarnation;
    const isDisplacing = isHeard && incarnationOf(process) !== member.incarnation;
    if (!isDisplacing && (process === connected || !this.isUp(member))) return undefined;
    if (isRemoved(this.table, incarnationOf(process))) return undefined;
    return `another process is connected as ${id}, from ${this.reportOf(id)?.address}`;
  }

  #onEvent(event: PeerEvent): void {
    if (event.type === 'dropped' || event.peer === undefined) return;
    const isExcluded = event.type === 'refused' && event.by === 'peer' && event.reason === 'incarnation';
    const isRival = isExcluded && isRemoved(this.table, incarnationOf(event.incarnation ?? ''));
    if (isExcluded && !isRival) this.#listener.onRemoved(event.peer);
    const peer = event.type === 'connected' ? this.#peer(event.peer) : this.#peers.get(event.peer);
    if (peer === undefined) return;
    if (event.type === 'refused' || event.type === 'dial-failed') {
      if (event.type === 'refused' && event.direction === 'in') return;
      peer.hasDialFailed = true;
      // A proxy without a member behind it also closes the connection.
      const isRefusal =
        (event.tlsProblem ?? 'closed') !== 'closed' || (event.type === 'refused' && event.reason === 'deferred');
      peer.refusal = isRival ? 'rival' : isRefusal ? 'handshake' : undefined;
      const detail = event.tlsProblem === 'no-tls' ? 'it does not use TLS' : event.detail.replace(/\p{C}/gu, ' ');
      peer.problem = event.tlsProblem ? `TLS, ${event.tlsProblem}: ${detail}` : detail;
      if (isRival) this.#listener.warn(this.rivalry!);
      return;
    }
    const process = event.type === 'connected' ? event.incarnation : undefined;
    if (event.direction === 'in') peer.processes[event.lane] = process;
    else if (event.lane === 'control') {
      peer.processes.out = process;
      peer.problem = undefined;
      peer.refusal = undefined;
      if (process !== undefined) this.#announceTo([event.peer]);
    }
  }
}

const incarnationOf = (process: string): string => process.split('.')[0]!;
