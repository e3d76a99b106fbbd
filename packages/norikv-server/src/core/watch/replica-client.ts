import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { FairQueue } from '../../domain/fair-queue.js';
import type { Holder } from '../../domain/holders.js';
import { NodeError } from '../../domain/node-error.js';
import {
  type ChangesRequest,
  decodeGroupChanges,
  decodeGroups,
  encodeChangesRequest,
  type GroupChanges,
  type ReadRequest,
} from '../../domain/peer-calls/read-changes.js';
import { ReadWindow } from '../../domain/read-window.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { PEER_METHOD } from '../../ports/peer-calls.js';
import type { ChangeServer } from './change-server.js';
import type { PeerRoutes } from './peer-routes.js';

/** Generous, because a change of leader does not wait for it. */
const READ_TIMEOUT_MS = 10_000;
const TIMEOUT_MS = 2_000;
/** Reads in flight to one node. Their responses stay well below what the peer transport holds for all calls. */
const READS_MAX = 16;
/** Over a long link, so many reads from one node may exceed their ordinary size, up to `WINDOW_BYTES.max`. */
const LARGE_READS_MAX = 3;
const WINDOW_BYTES = { min: 512 * 1024, max: 4 * 1024 * 1024 };

const newWindow = (): ReadWindow => new ReadWindow(WINDOW_BYTES.min, WINDOW_BYTES.max);

export interface ReplicaClientDependencies {
  readonly server: Pick<ChangeServer, 'appliedIndex' | 'locate' | 'pin' | 'read'>;
  readonly clock: Clock;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'membersOf'>;
  /** Undefined: there are no other nodes. */
  readonly routes: Pick<PeerRoutes, 'call' | 'poll'> | undefined;
}

/** Waits for its turn to read from a node. */
export interface QueuedReader {
  readonly holder?: Holder;
  /** Must not reject. */
  readFrom(nodeId: string): Promise<void>;
}

/** Calls the {@link ChangeServer} of any node. A call to this node is not encoded. All methods throw `NodeError`. */
export class ReplicaClient {
  readonly #deps: ReplicaClientDependencies;
  readonly nodeId: string;
  /** By node, so that a frozen one delays no read from the others. */
  readonly #queues = new Map<string, { readonly waiting: FairQueue<QueuedReader>; running: number }>();
  /** By node. An idle long poll takes long, which must not shrink the window of the other reads. */
  readonly #links = new Map<string, { readonly polls: ReadWindow; readonly reads: ReadWindow; largeReads: number }>();
  #rotation = 0;

  constructor(deps: ReplicaClientDependencies) {
    this.#deps = deps;
    this.nodeId = deps.peers.nodeId;
  }

  membersOf(group: GroupId): readonly string[] {
    return this.#deps.peers.membersOf(group);
  }

  /** Of the local replica. 0: there is none. */
  appliedIndex(group: GroupId): number {
    return this.#deps.server.appliedIndex(group);
  }

  async locate(nodeId: string, groups: readonly GroupId[]): Promise<readonly GroupId[]> {
    if (nodeId === this.nodeId) return this.#deps.server.locate(groups);
    return decodeGroups(await this.#call(nodeId, { step: 'locate', groups }, TIMEOUT_MS));
  }

  async pin(nodeId: string, indexes: ReadonlyMap<GroupId, number>): Promise<void> {
    const request = { step: 'pin', caller: this.nodeId, indexes } as const;
    if (nodeId === this.nodeId) this.#deps.server.pin(request);
    else await this.#call(nodeId, request, TIMEOUT_MS);
  }

  /** @param roomBytes up to which a read over a long link may exceed `read.bytesMax` */
  async read(
    nodeId: string,
    read: Omit<ReadRequest, 'step' | 'caller'>,
    roomBytes = 0,
  ): Promise<readonly GroupChanges[]> {
    // The callee serves the groups in order until the response is full, so each must get its turn at the front.
    this.#rotation = (Math.imul(this.#rotation, 1_664_525) + 1_013_904_223) >>> 0;
    const first = Math.floor((this.#rotation / 2 ** 32) * read.groups.length);
    const groups = [...read.groups.slice(first), ...read.groups.slice(0, first)];
    const request: ReadRequest = { ...read, step: 'read', caller: this.nodeId, groups };
    if (nodeId === this.nodeId) return this.#deps.server.read(request);
    if (roomBytes > 0) return decodeGroupChanges(await this.#readWindow(nodeId, request, roomBytes));
    return decodeGroupChanges(await this.#call(nodeId, request, READ_TIMEOUT_MS));
  }

  /** A read starts where the previous one has ended, so only larger reads can fill a long link. */
  async #readWindow(nodeId: string, request: ReadRequest, roomBytes: number): Promise<Uint8Array> {
    const { clock } = this.#deps;
    const link = this.#links.get(nodeId) ?? { polls: newWindow(), reads: newWindow(), largeReads: 0 };
    this.#links.set(nodeId, link);
    const window = request.waitMs > 0 ? link.polls : link.reads;
    const largeBytes = Math.min(window.bytes, roomBytes);
    const isLarge = largeBytes > Math.max(request.bytesMax, WINDOW_BYTES.min) && link.largeReads < LARGE_READS_MAX;
    const bytesMax = isLarge ? largeBytes : request.bytesMax;
    const startMs = clock.monotonic();
    let isFull = false;
    if (isLarge) link.largeReads++;
    try {
      const response = await this.#call(nodeId, { ...request, bytesMax }, READ_TIMEOUT_MS);
      // The limit counts an upper bound of the encoded size, and entries are never split.
      isFull = 4 * response.length >= bytesMax;
      return response;
    } finally {
      if (isLarge) link.largeReads--;
      window.record(clock.monotonic() - startMs, isFull);
    }
  }

  /**
   * Calls the reader once few enough reads from that node are in flight. Users take turns, so that a new watch does not
   * wait for thousands of another user's. The readers of one user go in FIFO order.
   */
  enqueue(nodeId: string, reader: QueuedReader): void {
    const queue = this.#queues.get(nodeId) ?? { waiting: new FairQueue<QueuedReader>(), running: 0 };
    const { waiting } = queue;
    this.#queues.set(nodeId, queue);
    waiting.add(reader.holder, reader);
    if (queue.running >= READS_MAX) return;
    const work = async (): Promise<void> => {
      queue.running++;
      for (let next = waiting.take(); next !== undefined; next = waiting.take()) await next.readFrom(nodeId);
      if (--queue.running === 0) this.#queues.delete(nodeId);
    };
    void work();
  }

  #call(nodeId: string, request: ChangesRequest, timeoutMs: number): Promise<Uint8Array> {
    const { routes } = this.#deps;
    if (routes === undefined) throw new NodeError('UNAVAILABLE', 'This node has no peers.');
    const send = request.step === 'read' ? 'poll' : 'call';
    return routes[send](nodeId, PEER_METHOD.readChanges, encodeChangesRequest(request), timeoutMs);
  }
}
