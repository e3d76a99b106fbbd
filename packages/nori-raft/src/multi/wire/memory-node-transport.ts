import { checkOptions } from '../../check-options.js';
import { RaftError } from '../../errors.js';
import type { Lane, NodeId, PeerReceiver, PeerTransport } from '../ports.js';

/** Options of {@link MemoryNodeNetwork}. */
export interface MemoryNodeNetworkOptions {
  /**
   * Called once per frame; must call `deliver` later, never synchronously. Pass a clock's `nextTurn`, or a timer of
   * random length to simulate delays. Default: `queueMicrotask`.
   */
  readonly schedule?: (deliver: () => void) => void;
  /** Bytes in flight from one node to another on one lane. Further frames are dropped. Default 64 MiB. */
  readonly queueBytesMax?: number;
}

interface Queue {
  frames: Uint8Array[];
  bytes: number;
}

/**
 * An in-process network for tests, examples and simulations. An injected function decides when frames arrive. Frames
 * stay in order per sender, receiver and lane, as on a socket.
 */
export class MemoryNodeNetwork {
  readonly #schedule: (deliver: () => void) => void;
  readonly #queueBytesMax: number;
  readonly #receivers = new Map<NodeId, PeerReceiver>();
  readonly #queues = new Map<string, Queue>();
  readonly #cut = new Set<string>();

  constructor(options: MemoryNodeNetworkOptions = {}) {
    checkOptions('MemoryNodeNetwork', options, ['schedule', 'queueBytesMax']);
    this.#schedule = options.schedule ?? queueMicrotask;
    this.#queueBytesMax = options.queueBytesMax ?? 64 * 1024 * 1024;
  }

  /** Creates a node's transport. Closing it looks like a crash to its peers. It cannot be restarted; create another. */
  transport(nodeId: NodeId): PeerTransport {
    let receiver: PeerReceiver | undefined;
    return {
      nodeId,
      start: async (given) => {
        if (receiver !== undefined || this.#receivers.has(nodeId)) {
          throw new RaftError('RAFT_MISUSE', `Node "${nodeId}" has a transport that was started already.`);
        }
        receiver = given;
        for (const [peer, other] of this.#receivers) {
          other.onPeerTimeout?.(nodeId, given.electionTimeoutMs);
          given.onPeerTimeout?.(peer, other.electionTimeoutMs);
          other.onPeerRevision?.(nodeId, given.frameRevision ?? 0);
          given.onPeerRevision?.(peer, other.frameRevision ?? 0);
        }
        this.#receivers.set(nodeId, given);
      },
      send: (to, lane, frame) => receiver !== undefined && this.#send(nodeId, receiver, to, lane, frame),
      queuedBytes: (to, lane) => this.#queues.get(queueKey(nodeId, to, lane))?.bytes ?? 0,
      reachable: () =>
        [...this.#receivers.keys()].filter((peer) => peer !== nodeId && !this.#cut.has(pairKey(nodeId, peer))),
      close: async () => {
        if (receiver === undefined || this.#receivers.get(nodeId) !== receiver) return;
        this.#receivers.delete(nodeId);
        for (const [peer, other] of this.#receivers) {
          this.#breakConnections(peer, nodeId);
          other.onPeerRevision?.(nodeId, undefined);
          if (this.#cut.has(pairKey(nodeId, peer))) continue;
          this.#schedule(() => this.#receivers.get(peer) === other && other.onSuspect?.(nodeId, true));
        }
      },
    };
  }

  /** Partitions two nodes. Frames in flight are lost, and both nodes get `onUnreachable`. */
  disconnect(a: NodeId, b: NodeId): void {
    this.#cut.add(pairKey(a, b));
    this.#breakConnections(a, b);
    this.#breakConnections(b, a);
  }

  /** Undoes {@link MemoryNodeNetwork.disconnect}. */
  reconnect(a: NodeId, b: NodeId): void {
    this.#cut.delete(pairKey(a, b));
  }

  #send(from: NodeId, sender: PeerReceiver, to: NodeId, lane: Lane, frame: Uint8Array): boolean {
    // A closed transport sends nothing, even if a new one exists for its node.
    if (this.#receivers.get(from) !== sender || from === to) return false;
    if (!this.#receivers.has(to) || this.#cut.has(pairKey(from, to))) {
      this.#schedule(() => this.#tell(from, sender, to));
      return false;
    }
    const key = queueKey(from, to, lane);
    let queue = this.#queues.get(key);
    if (queue === undefined) this.#queues.set(key, (queue = { frames: [], bytes: 0 }));
    if (queue.bytes + frame.length > this.#queueBytesMax) return false;
    queue.frames.push(frame);
    queue.bytes += frame.length;
    this.#schedule(() => this.#deliver(queue, from, to, lane));
    return true;
  }

  /** Delivers the lane's oldest frame, whichever frame this delivery was scheduled for. */
  #deliver(queue: Queue, from: NodeId, to: NodeId, lane: Lane): void {
    const frame = queue.frames.shift();
    if (frame === undefined) return;
    queue.bytes -= frame.length;
    this.#receivers.get(to)?.onFrame(from, lane, frame);
  }

  /** Drops the frames in flight between two nodes, and notifies `node`. */
  #breakConnections(node: NodeId, peer: NodeId): void {
    for (const lane of ['control', 'bulk'] as const) {
      for (const key of [queueKey(node, peer, lane), queueKey(peer, node, lane)]) {
        const queue = this.#queues.get(key);
        if (queue === undefined) continue;
        queue.frames = [];
        queue.bytes = 0;
        // Scheduled deliveries still refer to the old queue, which stays empty.
        this.#queues.delete(key);
      }
    }
    const receiver = this.#receivers.get(node);
    if (receiver !== undefined && node !== peer) this.#schedule(() => this.#tell(node, receiver, peer));
  }

  #tell(node: NodeId, receiver: PeerReceiver, peer: NodeId): void {
    if (this.#receivers.get(node) === receiver) receiver.onUnreachable(peer);
  }
}

function queueKey(from: NodeId, to: NodeId, lane: Lane): string {
  return JSON.stringify([from, to, lane]);
}

function pairKey(a: NodeId, b: NodeId): string {
  return JSON.stringify(a < b ? [a, b] : [b, a]);
}
