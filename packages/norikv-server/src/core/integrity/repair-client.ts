// The calls that a node makes to repair a replica: finding a source, and reading its snapshot.
import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import {
  decodeRepairOffer,
  encodeRepairStep,
  REPAIR_READ_BYTES,
  type ReadyOffer,
  type RepairOffer,
  type RepairRefusal,
  type RepairStep,
} from '../../domain/peer-calls/repair-step.js';
import { ReadWindow } from '../../domain/read-window.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import { abortable } from '../time/waiting.js';

const PROBE_TIMEOUT_MS = 1_000;
const OPEN_TIMEOUT_MS = 5_000;
/**
 * A read waits for the source's rate limit, and for work that grows with its data: a flush, or skipping deleted keys.
 * So the timeout doubles for a source whose read has failed after half of it or more.
 */
const READ_TIMEOUT_MS = 30_000;
const READ_TIMEOUT_MS_MAX = 3_600_000;
/** At the maximum, the repairs of one node stay below what the source's transport holds for it. */
const READS_IN_FLIGHT = { min: 4, max: 12 };
/** Nodes respond at different moments, so healthy replicas of a busy group differ by some entries. */
const LAG_ENTRIES_MAX = 1_000;

type Obstacle = RepairRefusal | 'unreachable';

/** Completes "node n2 …". */
const OBSTACLES: Readonly<Record<Obstacle, string>> = {
  damaged: 'is damaged too',
  stateless: 'has no data of the group',
  behind: 'is behind',
  busy: 'is busy, stopping or out of disk space',
  unreachable: 'does not respond',
};

const burdenOf = ({ isFull, isLeader }: ReadyOffer): number => (isFull ? 2 : Number(isLeader));

/** The node to copy from, or why there is none. */
export type SourceChoice =
  | { readonly state: 'repairing'; readonly nodeId: string; readonly isFull?: true }
  | { readonly state: 'waiting' | 'no_copy'; readonly reason: string };

/** A snapshot that a source holds open. */
export interface RemoteSnapshot {
  readonly position: ReadyOffer['position'];
  /** Yields all its bytes, once. */
  chunks(): AsyncIterable<Uint8Array>;
  close(): void;
}

/** The calls for one repair of one replica. All of them reject at once when `signal` is aborted. */
export class RepairClient {
  readonly #calls: PeerCalls | undefined;
  readonly #group: GroupId;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  /** Failed copies, by source. */
  readonly #failures = new Map<string, number>();
  readonly #readTimeoutsMs = new Map<string, number>();

  constructor(calls: PeerCalls | undefined, group: GroupId, signal: AbortSignal, clock: Clock) {
    this.#clock = clock;
    this.#calls = calls;
    this.#group = group;
    this.#signal = signal;
  }

  /**
   * Probes `nodeIds`. Among those that have about reached `appliedIndex`, it prefers the node that has failed least
   * often, then one with disk space, and then a follower, which has less to do than the leader.
   */
  async choose(nodeIds: readonly string[], appliedIndex: number): Promise<SourceChoice> {
    const probes = await Promise.all(nodeIds.map((nodeId) => this.#probe(nodeId, appliedIndex)));
    const failures = (nodeId: string): number => this.#failures.get(nodeId) ?? 0;
    const [best] = probes
      .flatMap((probe, at) => (typeof probe === 'string' ? [] : { ...probe, nodeId: nodeIds[at]! }))
      .sort((a, b) => failures(a.nodeId) - failures(b.nodeId) || burdenOf(a) - burdenOf(b));
    if (best !== undefined) return { state: 'repairing', nodeId: best.nodeId, ...(best.isFull && { isFull: true }) };
    if (probes.every((probe) => probe === 'damaged' || probe === 'stateless')) return { state: 'no_copy', reason: '' };
    const clauses = probes.map((probe, at) => `node ${nodeIds[at]} ${OBSTACLES[probe as Obstacle]}`);
    return { state: 'waiting', reason: clauses.join(', and ') };
  }

  async #probe(nodeId: string, appliedIndex: number): Promise<ReadyOffer | Obstacle> {
    let offer: RepairOffer;
    try {
      offer = decodeRepairOffer(await this.#call(nodeId, { kind: 'probe', group: this.#group }, PROBE_TIMEOUT_MS));
    } catch {
      this.#signal.throwIfAborted();
      return 'unreachable';
    }
    if (offer.kind !== 'ready') return offer.kind;
    return offer.position.index + LAG_ENTRIES_MAX < appliedIndex ? 'behind' : offer;
  }

  /** Makes the next choice prefer other nodes. */
  noteFailure(nodeId: string): void {
    this.#failures.set(nodeId, (this.#failures.get(nodeId) ?? 0) + 1);
  }

  /** Opens a snapshot at or after `indexMin`. @throws NodeError */
  async open(nodeId: string, indexMin: number): Promise<RemoteSnapshot> {
    const response = await this.#call(nodeId, { kind: 'open', group: this.#group, indexMin }, OPEN_TIMEOUT_MS);
    const offer = decodeRepairOffer(response);
    if (offer.kind !== 'ready') throw new NodeError('UNAVAILABLE', `It ${OBSTACLES[offer.kind]}.`);
    const { position, session } = offer;
    return {
      position,
      chunks: () => this.#read(nodeId, session),
      // If this call is lost, the session expires.
      close: () => void this.#call(nodeId, { kind: 'close', session }, PROBE_TIMEOUT_MS).catch(() => {}),
    };
  }

  /** Keeps several reads in flight. The source serves them in order, and refuses those beyond the end. */
  async *#read(nodeId: string, session: number): AsyncGenerator<Uint8Array> {
    const reads: Promise<Uint8Array>[] = [];
    const window = new ReadWindow(READS_IN_FLIGHT.min * REPAIR_READ_BYTES, READS_IN_FLIGHT.max * REPAIR_READ_BYTES);
    const timeoutMs = this.#readTimeoutsMs.get(nodeId) ?? READ_TIMEOUT_MS;
    for (let offset = 0; ;) {
      for (; reads.length * REPAIR_READ_BYTES < window.bytes; offset += REPAIR_READ_BYTES) {
        const sentMs = this.#clock.monotonic();
        // The source's rate limit never delays the first read, whose time therefore says nothing.
        const mayGrow = offset > 0;
        const read = this.#call(nodeId, { kind: 'read', session, offset }, timeoutMs);
        read.then(
          () => window.record(this.#clock.monotonic() - sentMs, mayGrow),
          () => {
            if (this.#clock.monotonic() - sentMs < timeoutMs / 2) return;
            this.#readTimeoutsMs.set(nodeId, Math.min(2 * timeoutMs, READ_TIMEOUT_MS_MAX));
          },
        );
        reads.push(read);
      }
      const chunk = await reads.shift()!;
      yield chunk;
      if (chunk.length < REPAIR_READ_BYTES) return;
    }
  }

  async #call(nodeId: string, step: RepairStep, timeoutMs: number): Promise<Uint8Array> {
    const calls = this.#calls;
    if (calls === undefined) throw new NodeError('UNAVAILABLE', 'This node has no peers.');
    return abortable(calls.call(nodeId, PEER_METHOD.repair, encodeRepairStep(step), timeoutMs), this.#signal);
  }
}
