import type { ResolvedMultiOptions } from '../multi-options.js';
import type { NodeId } from '../ports.js';
import { encodeConfirmationRequest, encodeConfirmationResponse } from '../wire/frame-encoder.js';
import type { TermQuery } from '../wire/frame-format.js';
import type { Outbox } from '../wire/outbox.js';
import { ConfirmationPeer } from './confirmation-peer.js';
import type { Leadership, VoterQuery } from './leadership.js';

/** A response is late after this time plus two of its node's round trips. */
const HEDGE_MS = 2;
/** How often a batch goes to all voters, to learn which are the fastest. */
const SURVEY_MS = 100;
/** After this many flushes, one yields to the event loop. An in-process transport may respond in a microtask. */
const FLUSHES_PER_YIELD = 64;
/** The first batch ID is drawn below this, which leaves room to count up within the 53 bits of a varint. */
const FIRST_IDS = 2 ** 48;

export interface ConfirmedGroup {
  readonly replicaId: number;
  readonly term: number;
  readonly commitIndex: number;
  readonly failure: Error | undefined;
  /** Undefined: the group's reads are left to its core. */
  readonly leadership: Leadership | undefined;
  /** Owned by {@link Confirmations}: the group's unsent reads will be part of the next batch. */
  isInNextBatch: boolean;
  /** Puts the unsent reads under this token. */
  beginReads(token: number): void;
  confirmReads(token: number, index: number): void;
  /** Passes the reads to the core, which starts a heartbeat round or asks the new leader. */
  passReadsToCore(token: number): void;
}

export interface ConfirmationsDependencies {
  readonly options: Pick<ResolvedMultiOptions, 'clock' | 'random' | 'tickMs'>;
  readonly outbox: Outbox;
  readonly disk: { readonly isAlive: boolean };
  readonly groups: ReadonlyMap<number, ConfirmedGroup>;
  /** Whether the identity guard lets a message from this replica take effect. */
  readonly admits: (node: NodeId, groupId: number, replicaId: number) => boolean;
}

/** The reads of one group in a batch. */
interface GroupReads {
  readonly group: ConfirmedGroup;
  readonly leadership: Leadership;
  /** The commit index when the batch began. */
  readonly index: number;
  /** The confirmations that a quorum still lacks. */
  missing: number;
}

interface Request {
  readonly peer: ConfirmationPeer;
  readonly queries: VoterQuery[];
  /** The reads that each of `queries` is for. */
  readonly reads: GroupReads[];
  /** Fixed when the request is sent: a deadline that followed the round trips would recede as the node slows down. */
  readonly lateMs: number;
  hasResponse: boolean;
}

interface Batch {
  readonly id: number;
  readonly reads: readonly GroupReads[];
  readonly requests: Request[];
  /** How many of `reads` lack a quorum. */
  unconfirmed: number;
  /** Whether all connected voters are asked, not only the fastest. */
  asksAll: boolean;
}

/**
 * ReadIndex without heartbeats (docs/rules.md, 31).
 *
 * A heartbeat round wakes a group on every replica, and costs the leader a socket write per follower. But a read needs
 * only to know that a quorum was still in the leader's term after the read arrived. So:
 *
 * 1. A *batch* takes the new reads of all groups, and notes each group's commit index.
 * 2. The fastest nodes that complete the quorums get one request each, with a query per group.
 * 3. A node compares the terms and responds at once. That wakes no group, commits nothing and grants no lease.
 * 4. A group's reads are confirmed when a quorum has responded. They complete once the noted index is applied.
 * 5. If a response is late, the other voters are asked too (a *hedge*), and later batches avoid the late node.
 *
 * The core's heartbeat round takes over after a refusal, after the silence of all voters, and while a voter runs a
 * release without these frames. Clocks decide only who is asked and when.
 */
export class Confirmations {
  readonly #deps: ConfirmationsDependencies;
  /** The connected nodes. */
  readonly #peers = new Map<NodeId, ConfirmationPeer>();
  /** The batches that have unconfirmed reads, by ID. */
  readonly #batches = new Map<number, Batch>();
  #next: ConfirmedGroup[] = [];
  /** Starts at random, so that a response to an earlier process confirms nothing. */
  #lastId: number | undefined;
  #flushes = 0;
  #surveyDueMs = Number.NEGATIVE_INFINITY;
  /** One timer serves all batches. It outlasts those that are confirmed in time, so most batches set none. */
  #timer: { cancel(): void } | undefined;
  #timerDueMs = Number.POSITIVE_INFINITY;
  #hasEnded = false;

  constructor(deps: ConfirmationsDependencies) {
    this.#deps = deps;
  }

  /** See `PeerReceiver.onPeerRevision`. */
  setRevision(node: NodeId, revision: number | undefined): void {
    if (revision) this.#peers.set(node, new ConfirmationPeer(node));
    else this.#peers.delete(node);
    this.#surveyDueMs = Number.NEGATIVE_INFINITY;
  }

  /** Includes the group's unsent reads in the next batch. */
  add(group: ConfirmedGroup): void {
    if (group.isInNextBatch) return;
    group.isInNextBatch = true;
    if (this.#next.push(group) > 1) return;
    // A lone read is sent at once. Under load, the reads of one event loop iteration share a batch.
    if (this.#batches.size === 0 && ++this.#flushes % FLUSHES_PER_YIELD !== 0) void RESOLVED.then(this.#flush);
    else this.#deps.options.clock.nextTurn(this.#flush);
  }

  readonly #flush = (): void => {
    if (this.#hasEnded) return;
    const { clock, random } = this.#deps.options;
    const id = (this.#lastId ?? Math.floor(random() * FIRST_IDS)) + 1;
    this.#lastId = id;
    const groups = this.#next;
    this.#next = [];
    const reads: GroupReads[] = [];
    for (const group of groups) {
      group.isInNextBatch = false;
      group.beginReads(tokenOf(id));
      const { leadership } = group;
      if (leadership === undefined || !this.#canAsk(leadership)) group.passReadsToCore(tokenOf(id));
      else reads.push({ group, leadership, index: group.commitIndex, missing: leadership.needed });
    }
    if (reads.length === 0) return;
    const nowMs = clock.monotonic();
    const asksAll = nowMs >= this.#surveyDueMs;
    if (asksAll) this.#surveyDueMs = nowMs + SURVEY_MS;
    const batch: Batch = { id, reads, requests: [], unconfirmed: reads.length, asksAll };
    this.#batches.set(id, batch);
    this.#ask(batch, nowMs);
    this.#setTimer(this.#dueMs(batch), nowMs);
  };

  #canAsk({ voters, needed }: Leadership): boolean {
    let connected = 0;
    for (const { node } of voters) if (this.#peers.has(node)) connected++;
    return connected >= needed;
  }

  /** Sends the requests that the batch lacks. A node is asked once, for all groups in which it votes. */
  #ask(batch: Batch, nowMs: number): void {
    const { id, requests } = batch;
    const first = requests.length;
    for (const { leadership, missing } of batch.reads) {
      if (missing <= 0) continue;
      for (const { node } of leadership.voters) {
        const peer = this.#peers.get(node);
        if (peer === undefined || requestTo(node, batch)) continue;
        if (batch.asksAll || this.#isAmongFastest(peer, leadership)) requests.push(newRequest(peer, batch, nowMs));
      }
    }
    let isDropped = false;
    for (let i = first; i < requests.length; i++) {
      const { peer, queries } = requests[i]!;
      peer.asked(id, nowMs);
      if (this.#deps.outbox.sendFrame(peer.node, 'control', encodeConfirmationRequest(id, queries), false)) continue;
      peer.isLate = true;
      isDropped = true;
    }
    if (isDropped && !batch.asksAll) this.#hedge(batch, nowMs);
  }

  #isAmongFastest(peer: ConfirmationPeer, { voters, needed }: Leadership): boolean {
    let faster = 0;
    for (const { node } of voters) if (this.#peers.get(node)?.isFasterThan(peer)) faster++;
    return faster < needed;
  }

  #hedge(batch: Batch, nowMs: number): void {
    batch.asksAll = true;
    this.#ask(batch, nowMs);
  }

  /** Responds to another node's request. One flag covers all its queries. */
  receiveRequest(node: NodeId, id: number, queries: readonly TermQuery[]): void {
    // A node whose disk is stalled or full responds to no heartbeat either.
    let isConfirmed = this.#deps.disk.isAlive;
    for (const query of queries) isConfirmed &&= this.#isInTerm(node, query);
    this.#deps.outbox.sendFrame(node, 'control', encodeConfirmationResponse(id, isConfirmed), true);
  }

  #isInTerm(node: NodeId, { groupId, from, to, term }: TermQuery): boolean {
    const group = this.#deps.groups.get(groupId);
    if (group === undefined || group.failure !== undefined) return false;
    return group.replicaId === to && group.term === term && this.#deps.admits(node, groupId, from);
  }

  receiveResponse(node: NodeId, id: number, isConfirmed: boolean): void {
    this.#peers.get(node)?.responded(id, isConfirmed, this.#deps.options.clock.monotonic());
    const batch = this.#batches.get(id);
    const request = batch && requestTo(node, batch);
    if (batch === undefined || request === undefined || request.hasResponse) return;
    request.hasResponse = true;
    for (let i = 0; i < request.queries.length; i++) {
      const { groupId, to } = request.queries[i]!;
      if (!isConfirmed || !this.#deps.admits(node, groupId, to)) {
        request.peer.isLate = true;
        this.#giveUp(batch);
        return;
      }
      const reads = request.reads[i]!;
      if (--reads.missing === 0) this.#confirm(batch, reads);
    }
  }

  #confirm(batch: Batch, { group, leadership, index }: GroupReads): void {
    if (--batch.unconfirmed === 0) this.#batches.delete(batch.id);
    // The index would still be valid, but a replica that no longer leads may be replacing its state.
    if (group.leadership === leadership) group.confirmReads(tokenOf(batch.id), index);
    else group.passReadsToCore(tokenOf(batch.id));
  }

  #giveUp({ id, reads }: Batch): void {
    this.#batches.delete(id);
    for (const { group, missing } of reads) if (missing > 0) group.passReadsToCore(tokenOf(id));
  }

  /**
   * When to hedge, or to give up if all voters are asked. A heartbeat round would wait for the same nodes, and helps
   * only if a frame was lost, so giving up waits another tick.
   */
  #dueMs({ requests, asksAll }: Batch): number {
    let firstMs = Number.POSITIVE_INFINITY;
    let lastMs = Number.NEGATIVE_INFINITY;
    for (const { lateMs, hasResponse } of requests) {
      if (hasResponse) continue;
      firstMs = Math.min(firstMs, lateMs);
      lastMs = Math.max(lastMs, lateMs);
    }
    return asksAll ? lastMs + this.#deps.options.tickMs : firstMs;
  }

  #setTimer(dueMs: number, nowMs: number): void {
    if (dueMs >= this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    this.#timer = this.#deps.options.clock.setTimer(Math.max(1, Math.ceil(dueMs - nowMs)), this.#onTimer);
  }

  readonly #onTimer = (): void => {
    this.#timerDueMs = Number.POSITIVE_INFINITY;
    // Timers run before the sockets are read. After a stall of this node, the responses may be waiting there.
    if (this.#batches.size > 0) this.#deps.options.clock.nextTurn(this.#checkDeadlines);
  };

  readonly #checkDeadlines = (): void => {
    const nowMs = this.#deps.options.clock.monotonic();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const batch of this.#batches.values()) {
      if (this.#dueMs(batch) <= nowMs) {
        for (const { peer, lateMs, hasResponse } of batch.requests) peer.isLate ||= !hasResponse && lateMs <= nowMs;
        if (batch.asksAll) this.#giveUp(batch);
        else this.#hedge(batch, nowMs);
      }
      if (this.#batches.has(batch.id)) nextMs = Math.min(nextMs, this.#dueMs(batch));
    }
    this.#setTimer(nextMs, nowMs);
  };

  end(): void {
    this.#hasEnded = true;
    this.#batches.clear();
    this.#timer?.cancel();
  }
}

const RESOLVED = Promise.resolve();

/** The `ReadQueue` token of a batch. The core's tokens are positive. */
const tokenOf = (batchId: number): number => -batchId;

function requestTo(node: NodeId, { requests }: Batch): Request | undefined {
  for (const request of requests) if (request.peer.node === node) return request;
  return undefined;
}

function newRequest(peer: ConfirmationPeer, batch: Batch, nowMs: number): Request {
  const lateMs = nowMs + HEDGE_MS + 2 * peer.roundTripMs;
  const request: Request = { peer, queries: [], reads: [], lateMs, hasResponse: false };
  for (const reads of batch.reads) {
    if (reads.missing <= 0) continue;
    for (const query of reads.leadership.voters) {
      if (query.node !== peer.node) continue;
      request.queries.push(query);
      request.reads.push(reads);
    }
  }
  return request;
}
