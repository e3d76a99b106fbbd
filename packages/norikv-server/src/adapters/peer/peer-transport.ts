import type { Clock, TimerHandle } from 'nori-io';
import { type Lane, type PeerReceiver, type PeerTransport, RaftError } from 'nori-raft';
import type { ConnectionDirection, PeerCertificates, PeerEvent, TcpTransportOptions } from 'nori-raft/tcp-transport';
import { ERROR_TABLE, type ErrorCodeName, errorCodeName } from 'norikv-protocol';
import { hostOf } from '../../domain/cluster/hosts.js';
import { isApplicant, successorNumber } from '../../domain/cluster/incarnation.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { readText, writeText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { pooledBytes } from '../../domain/codec/pooled-bytes.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { AFTER_SPLIT, isReadCall, peerCallOf } from '../../domain/peer-calls/call-table.js';
import { congested } from '../../domain/peer-calls/congestion.js';
import { StartupError } from '../../domain/startup-error.js';
import type { LinkState, PeerLinks } from '../../ports/leader-fitness.js';
import {
  CONTROL_BYTES_MAX,
  PEER_METHOD,
  type PeerCalls,
  type PeerHandler,
  type PeerMethod,
} from '../../ports/peer-calls.js';
import { CallOutbox } from './call-outbox.js';
import type { PeerSecurity } from './peer-security.js';

/** Connections to other nodes. */
export interface PeerConnections extends PeerTransport {
  /** The bound listen address. Empty before `start`. */
  readonly address: string;
  /** Sets the peers and their addresses (host:port). */
  setPeers(addresses: ReadonlyMap<string, string>): void;
  setCertificates(certificates: PeerCertificates): void;
  receivedBytes(from: string, lane: Lane): number;
  cork(to: string, lane: Lane): () => void;
}

export interface NodeTransportOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  /** Identifies this node's log and start. */
  readonly incarnation: string;
  /** host:port. */
  readonly listen: string;
  readonly connect: (options: TcpTransportOptions) => PeerConnections;
  readonly clock: Clock;
  readonly random: () => number;
  /** Whether to accept a peer with this incarnation. `known` is the last one that this process accepted from it. */
  readonly accepts: (nodeId: string, incarnation: string, known: string | undefined) => boolean;
  /** Whether to drop the Raft frames to and from a peer for now. Calls still pass. Default: never. */
  readonly excludes?: (nodeId: string) => boolean;
  /** Whether this process has the new Raft groups of a split. Default: never. */
  readonly isSplit?: () => boolean;
  readonly onEvent: (event: PeerEvent) => void;
  readonly handler: PeerHandler;
  /** Bytes held for one peer and lane beyond which requests, and responses to reads, are refused. At most 32 MiB. */
  readonly heldBytesMax?: number;
  /** Default: plaintext. */
  readonly security?: PeerSecurity | undefined;
}

const CALL_FRAME = 0x80;
/** The largest frame that a peer accepts. */
const FRAME_BYTES_MAX = 8 * 1024 * 1024;
const HELD_BYTES_MAX = 32 * 1024 * 1024;
/** The first call id is drawn below this, which leaves room to count up within the 53 bits of a varint. */
const FIRST_CALL_IDS = 2 ** 48;
const KIND = { request: 1, response: 2, error: 3 } as const;
/** With fewer calls in flight between two nodes, a frame is written at once. */
const BUSY_CALLS_MIN = 4;
const LANES: readonly Lane[] = ['control', 'bulk'];

interface PendingCall {
  readonly method: PeerMethod;
  readonly lane: Lane;
  readonly resolve: (body: Uint8Array) => void;
  readonly reject: (error: NodeError) => void;
  readonly timer: TimerHandle;
  /** Whether the peer may have received the request. */
  isSent: boolean;
}

/** One connection, compared by identity. */
interface Connection {
  /** The incarnation in the peer's handshake. It changes with each start of the peer. */
  readonly incarnation: string;
  readonly isApplicant: boolean;
}

interface Peer {
  readonly id: string;
  readonly pending: Map<number, PendingCall>;
  /** The peer's requests that have no response yet. */
  serving: number;
  readonly outboxes: Readonly<Record<Lane, CallOutbox>>;
  readonly in: Record<Lane, Connection | undefined>;
  readonly out: Record<Lane, Connection | undefined>;
  /** The last incoming connection that ended. */
  readonly endedIn: Record<Lane, Connection | undefined>;
  /** How many outgoing connections have ended. */
  readonly endedOutCount: Record<Lane, number>;
  /** Of the latest connection: the peer's current process. */
  incarnation: string;
  /** When a member with this id was last connected, or was admitted. */
  presentMs: number;
  /** The latest number given to {@link NodeTransport.setSuccessor}. */
  successorNumber: number;
  /** When the latest control connection was opened, in either direction. */
  linkedMs: number;
  /** A Raft frame or a request was sent after the last frame from the peer. */
  isAwaited: boolean;
  framesReceived: number;
}

interface CallFrame {
  readonly kind: number;
  readonly id: number;
  readonly method: number;
  readonly body: Uint8Array;
}

/**
 * Multiplexes Raft frames and the node's own calls over the connections of nori-raft's TCP transport
 * (docs/formats/peer-connection.md). Call frames start with 0x80 (docs/formats/peer-call.md).
 *
 * 1. `call` picks a lane by size and queues the request in that lane's {@link CallOutbox}.
 * 2. The callee runs its handler and queues the response in its own outbox to the caller.
 * 3. The caller settles the call with the response, on timeout, or when a connection ends. A failure has `isLost` set
 *    if the request had been sent.
 *
 * A request and its response use different connections, and either node can restart between them. Matching by a counter
 * alone would be wrong: n1 sends call 1 and restarts, sends another call 1, and takes the late response to the first
 * for that of the second. Therefore:
 * - The caller starts its call ids at a random number, and matches a response by id, node and method.
 * - The callee responds only to the process that sent the request, and only if no connection involved has ended since.
 * - The caller fails a call as soon as a connection ends that its request or response may have used.
 *
 * An applicant (domain/cluster/incarnation.ts) may have the id of a member, but is not that member. It can only ask to
 * join: it does not count as reachable, and gets neither Raft frames nor calls.
 */
export class NodeTransport implements PeerTransport, PeerCalls, PeerLinks {
  readonly nodeId: string;
  readonly #tcp: PeerConnections;
  readonly #clock: Clock;
  readonly #handler: PeerHandler;
  readonly #excludes: (nodeId: string) => boolean;
  readonly #isSplit: () => boolean;
  readonly #listen: string;
  readonly #peers = new Map<string, Peer>();
  readonly #connected = new Set<string>();
  readonly #broken = new Set<string>();
  readonly #stopFollowingCertificates: (() => void) | undefined;
  readonly #heldBytesMax: number;
  readonly #createdMs: number;
  #addresses: ReadonlyMap<string, string> = new Map();
  #lastCall: number;

  constructor(options: NodeTransportOptions) {
    const {
      handler,
      accepts,
      excludes = () => false,
      isSplit = () => false,
      connect,
      onEvent,
      security,
      heldBytesMax = HELD_BYTES_MAX,
      ...rest
    } = options;
    this.#heldBytesMax = Math.min(heldBytesMax, HELD_BYTES_MAX);
    this.nodeId = options.nodeId;
    this.#clock = options.clock;
    this.#createdMs = options.clock.monotonic();
    this.#handler = handler;
    this.#excludes = excludes;
    this.#isSplit = isSplit;
    this.#listen = options.listen;
    this.#lastCall = Math.floor(options.random() * FIRST_CALL_IDS);
    this.#tcp = connect({
      ...rest,
      ...(security && {
        tls: { ...security.credentials.current.tls, mode: security.mode, checkNodeName: 'exact', nameOf: hostOf },
      }),
      acceptIncarnation: accepts,
      onEvent: (event) => {
        if (event.type === 'connected') this.#onConnected(this.#peer(event.peer), event);
        if (event.type === 'disconnected') this.#onDisconnected(this.#peer(event.peer), event.direction, event.lane);
        onEvent(event);
      },
    });
    this.#stopFollowingCertificates = security?.credentials.onChange(({ tls }, previous) => {
      if (tls !== previous.tls) this.#tcp.setCertificates(tls);
    });
  }

  #peer(id: string): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = {
        id,
        pending: new Map(),
        serving: 0,
        outboxes: perLane((lane) => new CallOutbox(this.#tcp, id, lane, this.#clock)),
        in: perLane(() => undefined),
        out: perLane(() => undefined),
        endedIn: perLane(() => undefined),
        endedOutCount: perLane(() => 0),
        incarnation: '',
        presentMs: this.#createdMs,
        successorNumber: 0,
        linkedMs: 0,
        isAwaited: false,
        framesReceived: 0,
      };
      this.#peers.set(id, peer);
    }
    return peer;
  }

  #onConnected(peer: Peer, { direction, lane, incarnation }: Extract<PeerEvent, { type: 'connected' }>): void {
    peer.incarnation = incarnation!;
    if (lane === 'control') peer.linkedMs = this.#clock.monotonic();
    peer[direction][lane] = { incarnation: peer.incarnation, isApplicant: isApplicant(peer.incarnation) };
    if (direction === 'in' && peer.endedIn[lane]?.incarnation === peer.incarnation) {
      // The peer may have written responses to its previous connection after this node saw that connection end.
      this.#failCalls(peer, `Node ${peer.id} reconnected before it responded.`, (call) => call.isSent);
    }
    for (const each of LANES) this.#updateOutbox(peer, each);
  }

  #onDisconnected(peer: Peer, direction: ConnectionDirection, lane: Lane): void {
    if (peer[direction][lane]?.isApplicant === false) peer.presentMs = this.#clock.monotonic();
    if (direction === 'in') {
      peer.endedIn[lane] = peer.in[lane];
      this.#failCalls(peer, connectionEnded(peer), (call) => call.isSent);
    }
    peer[direction][lane] = undefined;
    this.#updateOutbox(peer, lane);
  }

  /** After a host crash, a connection to the dead process looks open for some seconds. Calls do not use it. */
  #updateOutbox(peer: Peer, lane: Lane): void {
    const outbox = peer.outboxes[lane];
    const isUsable = peer.out[lane]?.incarnation === peer.incarnation;
    if (isUsable === outbox.isOpen) return;
    if (isUsable) {
      if (lane === 'control' && !isApplicant(peer.incarnation)) this.#connected.add(peer.id);
      outbox.open();
      return;
    }
    if (lane === 'control') this.#connected.delete(peer.id);
    peer.endedOutCount[lane]++;
    outbox.close();
    this.#failCalls(peer, connectionEnded(peer), (call) => lane === 'control' || call.lane === lane);
  }

  /** The bound listen address. Empty before `start`. */
  get address(): string {
    return this.#tcp.address;
  }

  /** Sets the peers and their addresses (host:port). */
  setPeers(addresses: ReadonlyMap<string, string>): void {
    this.#addresses = addresses;
    this.#tcp.setPeers(addresses);
  }

  /** Records that a successor with this member number has a peer's id, and disconnects the member that it replaced. */
  setSuccessor(nodeId: string, memberNumber: number): void {
    const peer = this.#peer(nodeId);
    if (memberNumber <= peer.successorNumber) return;
    peer.successorNumber = memberNumber;
    // The successor needs time to connect, in which it must not count as lost.
    peer.presentMs = this.#clock.monotonic();
    if (memberConnections(peer).every(({ incarnation }) => successorNumber(incarnation) >= memberNumber)) return;
    this.#tcp.setPeers(new Map([...this.#addresses].filter(([id]) => id !== nodeId)));
    this.#tcp.setPeers(this.#addresses);
  }

  /** How long this process has had no connection to a member, in either direction. 0: it has one. */
  absentMs(nodeId: string): number {
    const peer = this.#peers.get(nodeId);
    if (peer !== undefined && memberConnections(peer).length > 0) return 0;
    return Math.max(1, this.#clock.monotonic() - (peer?.presentMs ?? this.#createdMs));
  }

  /** Whether the latest connection with this id came from an applicant. */
  isApplicant(nodeId: string): boolean {
    return isApplicant(this.#peers.get(nodeId)?.incarnation ?? '');
  }

  /** @throws StartupError `ADDRESS_IN_USE`, `ADDRESS_UNUSABLE` */
  async start(receiver: PeerReceiver): Promise<void> {
    try {
      await this.#tcp.start({
        onFrame: (from, lane, frame, isResponse) => {
          const peer = this.#peer(from);
          // A response on this node's own connection must not hide that the peer's connection is broken.
          if (!isResponse) {
            peer.isAwaited = false;
            peer.framesReceived++;
          }
          if (frame[0] === CALL_FRAME) this.#receive(peer, lane, frame);
          else if (!this.#excludes(from)) receiver.onFrame(from, lane, frame);
        },
        onUnreachable: (peer) => receiver.onUnreachable(peer),
        onSuspect: (peer, isSuspected) => receiver.onSuspect?.(peer, isSuspected),
        electionTimeoutMs: receiver.electionTimeoutMs,
        onPeerTimeout: (peer, timeoutMs) => receiver.onPeerTimeout?.(peer, timeoutMs),
        frameRevision: receiver.frameRevision,
        onPeerRevision: (peer, revision) => receiver.onPeerRevision?.(peer, revision),
      });
    } catch (error) {
      throw asStartupError(error, this.#listen);
    }
  }

  send(to: string, lane: Lane, frame: Uint8Array, isResponse = false): boolean {
    const peer = this.#peers.get(to);
    const isAllowed = !peer?.out[lane]?.isApplicant && !this.#excludes(to);
    // A response bypasses the outgoing queue, and expects nothing in return.
    if (isResponse || peer === undefined) return isAllowed && this.#tcp.send(to, lane, frame, isResponse);
    peer.isAwaited = true;
    return isAllowed && peer.outboxes[lane].sendRaftFrame(frame);
  }

  queuedBytes(to: string, lane: Lane): number {
    return this.#tcp.queuedBytes(to, lane);
  }

  async close(): Promise<void> {
    this.#stopFollowingCertificates?.();
    this.#connected.clear();
    for (const peer of this.#peers.values()) {
      for (const lane of LANES) peer.outboxes[lane].flush();
      this.#failCalls(peer, 'The node is shutting down.', () => true);
      for (const lane of LANES) peer.outboxes[lane].close();
    }
    await this.#tcp.close();
  }

  reachable(): readonly string[] {
    const connected = [...this.#connected];
    return this.#broken.size === 0 ? connected : connected.filter((nodeId) => !this.#broken.has(nodeId));
  }

  linkTo(nodeId: string): LinkState | undefined {
    const peer = this.#peers.get(nodeId);
    if (peer?.in.control === undefined || !this.#connected.has(nodeId)) return undefined;
    const { linkedMs, isAwaited, framesReceived } = peer;
    return { connectedMs: this.#clock.monotonic() - linkedMs, isAwaited, framesReceived };
  }

  bulkBytesFrom(nodeId: string): number {
    return this.#tcp.receivedBytes(nodeId, 'bulk');
  }

  setBroken(nodeId: string, isBroken: boolean): void {
    if (!isBroken) {
      this.#broken.delete(nodeId);
      return;
    }
    this.#broken.add(nodeId);
    this.#failCalls(this.#peer(nodeId), `The link to node ${nodeId} is down.`, ({ method }) => !isProbe(method));
  }

  call(nodeId: string, method: PeerMethod, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const peer = this.#peers.get(nodeId);
      const lane = laneOf(body);
      const isRefused = this.#broken.has(nodeId) && !isProbe(method);
      if (!peer?.outboxes[lane].isOpen || peer.out[lane]?.isApplicant || isRefused) {
        throw new NodeError('UNAVAILABLE', `Node ${nodeId} cannot be reached.`);
      }
      if (peer.outboxes[lane].heldBytes > this.#heldBytesMax) throw congested(this.nodeId, nodeId);
      const id = ++this.#lastCall;
      const frame = encodeFrame({ kind: KIND.request, id, method: this.#onTheWire(method), body });
      const timer = this.#clock.setTimer(timeoutMs, () =>
        this.#failCall(peer, id, `Node ${nodeId} did not respond within ${timeoutMs} ms.`),
      );
      const call: PendingCall = { method, lane, resolve, reject, timer, isSent: false };
      peer.pending.set(id, call);
      peer.isAwaited = true;
      const onSent = (): void => {
        call.isSent = true;
      };
      peer.outboxes[lane].push({ frame, isWanted: () => peer.pending.has(id), onSent }, isBusy(peer));
    });
  }

  #onTheWire(method: number): number {
    return this.#isSplit() && peerCallOf(method)?.usesGroups ? method + AFTER_SPLIT : method;
  }

  #settle(peer: Peer, id: number): PendingCall | undefined {
    const call = peer.pending.get(id);
    peer.pending.delete(id);
    call?.timer.cancel();
    return call;
  }

  #failCall(peer: Peer, id: number, message: string): void {
    const call = this.#settle(peer, id);
    call?.reject(new NodeError('UNAVAILABLE', message, { isLost: call.isSent }));
  }

  #failCalls(peer: Peer, message: string, isAffected: (call: PendingCall) => boolean): void {
    for (const [id, call] of peer.pending) if (isAffected(call)) this.#failCall(peer, id, message);
  }

  #receive(peer: Peer, lane: Lane, bytes: Uint8Array): void {
    const frame = decodeFrame(bytes);
    if (frame === undefined) return;
    const { kind, id, method, body } = frame;
    if (kind === KIND.request) void this.#respond(peer, lane, frame);
    else if (peer.pending.get(id)?.method !== withoutLayout(method)) return;
    else if (kind === KIND.response) this.#settle(peer, id)?.resolve(body);
    else this.#settle(peer, id)?.reject(decodeError(body));
  }

  async #respond(peer: Peer, requestLane: Lane, request: CallFrame): Promise<void> {
    const isCallerWaiting = watchCaller(peer, requestLane);
    const { outboxes } = peer;
    let lane: Lane = 'control';
    let frame: Uint8Array;
    peer.serving++;
    try {
      const method = withoutLayout(request.method);
      // Group 1 has all keys in one layout, and few in the other.
      if (this.#onTheWire(method) !== request.method) throw otherLayout(this.nodeId, peer.id);
      if (peer.in[requestLane]?.isApplicant && !peerCallOf(method)?.admitsApplicants) {
        throw new NodeError('UNAVAILABLE', `Node ${peer.id} has not joined the cluster yet.`);
      }
      const body = await this.#handler(peer.id, method, request.body);
      // Only a read may be refused after it was executed: the caller takes a refusal to mean "not applied".
      if (outboxes[laneOf(body)].heldBytes > this.#heldBytesMax && isReadCall(method, request.body)) {
        throw congested(this.nodeId, peer.id);
      }
      frame = encodeFrame({ kind: KIND.response, id: request.id, method: request.method, body });
      lane = laneOf(body);
    } catch (error) {
      frame = encodeFrame({ ...request, kind: KIND.error, body: encodeError(asNodeError(error)) });
    }
    const wasBusy = isBusy(peer);
    peer.serving--;
    // A peer that this node cannot dial must not fill its memory.
    if (!outboxes[lane].isOpen && outboxes[lane].heldBytes > this.#heldBytesMax) return;
    if (isCallerWaiting(lane)) outboxes[lane].push({ frame, isWanted: () => isCallerWaiting(lane) }, wasBusy);
  }
}

const perLane = <T>(make: (lane: Lane) => T): Record<Lane, T> => ({ control: make('control'), bulk: make('bulk') });

const memberConnections = (peer: Peer): Connection[] =>
  LANES.flatMap((lane) => [peer.in[lane] ?? [], peer.out[lane] ?? []].flat()).filter((each) => !each.isApplicant);

const isBusy = ({ pending, serving }: Peer): boolean => pending.size + serving >= BUSY_CALLS_MIN;

const isProbe = (method: PeerMethod): boolean => method === PEER_METHOD.placement;

const laneOf = (body: Uint8Array): Lane => (body.length > CONTROL_BYTES_MAX ? 'bulk' : 'control');

/** Call when a request arrives. The result says whether a response on a lane would reach the call that sent it. */
const watchCaller = (peer: Peer, requestLane: Lane): ((responseLane: Lane) => boolean) => {
  const origin = peer.in[requestLane];
  const endedOutCount = { ...peer.endedOutCount };
  return (lane) =>
    peer.in[requestLane] === origin &&
    peer.incarnation === origin?.incarnation &&
    peer.endedOutCount[lane] === endedOutCount[lane];
};

const withoutLayout = (method: number): number =>
  method > AFTER_SPLIT && peerCallOf(method - AFTER_SPLIT)?.usesGroups ? method - AFTER_SPLIT : method;

const otherLayout = (one: string, other: string): NodeError =>
  new NodeError('UNAVAILABLE', `Only one of the nodes ${one} and ${other} has completed the split. Retry shortly.`, {
    retryAfterMs: 50,
  });

const connectionEnded = ({ id }: Peer): string => `The connection to node ${id} ended.`;

/** @throws NodeError `INTERNAL` if the frame is larger than a peer accepts */
const encodeFrame = ({ kind, id, method, body }: CallFrame): Uint8Array => {
  const frame = new ByteWriter(pooledBytes(body.length + 32));
  frame.u8(CALL_FRAME);
  frame.u8(kind);
  frame.varint(id);
  frame.varint(method);
  frame.bytes(body);
  if (frame.length <= FRAME_BYTES_MAX) return frame.view();
  throw new NodeError('INTERNAL', `A peer call frame of ${frame.length} bytes exceeds the limit, ${FRAME_BYTES_MAX}.`);
};

const decodeFrame = (bytes: Uint8Array): CallFrame | undefined => {
  const from = new ByteReader(bytes, 1);
  try {
    return { kind: from.u8(), id: from.varint(), method: from.varint(), body: from.bytes(from.remaining) };
  } catch {
    return undefined;
  }
};

const encodeError = (error: NodeError): Uint8Array => {
  const to = new ByteWriter(256);
  to.varint(ERROR_TABLE[error.code].number);
  for (const text of [error.message, error.leader?.id ?? '', error.leader?.address ?? '']) writeText(text, to);
  if (error.retryAfterMs !== undefined) to.varint(Math.ceil(error.retryAfterMs));
  return to.view();
};

const decodeError = (body: Uint8Array): NodeError => {
  try {
    const from = new ByteReader(body);
    const code: ErrorCodeName = errorCodeName(from.varint());
    const message = readText(from);
    const id = readText(from);
    const address = readText(from);
    const retryAfterMs = from.remaining > 0 ? from.varint() : undefined;
    return new NodeError(code, message, { leader: id === '' ? undefined : { id, address }, retryAfterMs });
  } catch (cause) {
    return new NodeError('INTERNAL', 'The error response of another node is malformed.', { cause });
  }
};

const asStartupError = (error: unknown, listen: string): unknown => {
  if (!(error instanceof RaftError) || error.code !== 'RAFT_LISTEN_FAILED') return error;
  if ((error.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE') {
    return new StartupError('ADDRESS_IN_USE', `${listen} is in use. Choose another --peer-addr.`, {
      cause: error,
    });
  }
  return new StartupError('ADDRESS_UNUSABLE', `--peer-addr: ${error.message}`, { cause: error });
};
