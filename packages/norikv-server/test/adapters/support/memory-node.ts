// An in-memory KvNode for transport tests. It implements versions, conditions, limits and deadlines, completes writes
// one event loop iteration later, and lets a test hold writes back or fail all requests. Keys report their expiry but
// never expire. Watches return only what a test pushes into their feeds.
import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import { encodeToken, NO_TOKEN, pageLimit, rangeOf } from '../../../src/core/scan/scan-range.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { compareKeys } from '../../../src/domain/kv/scan-range.js';
import type { TxnRead, TxnResult, TxnWrite, TxnWriteResult } from '../../../src/domain/kv/txn.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { WatchQuery } from '../../../src/ports/change-feed.js';
import type {
  ClusterSnapshot,
  Departure,
  KvNode,
  NodeStatus,
  ReadConsistency,
  ResultSink,
  ScanPage,
  ScanQuery,
  TxnRequest,
  WriteRequest,
} from '../../../src/ports/kv.js';
import { ScriptedFeed } from './scripted-feed.js';

interface Stored {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly index: number;
  readonly expiresAtMs: number;
}

const TERM = 1;

const nameOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');

export class MemoryNode implements KvNode {
  readonly #clock: Clock;
  readonly #stored = new Map<string, Stored>();
  readonly #listeners = new Set<() => void>();
  #held: (() => void)[] = [];
  #index = 0;
  #epoch = 1;
  /** True: writes wait for {@link release}. */
  holding = false;
  ready = true;
  readonly consistencies: ReadConsistency[] = [];
  /** The staleness bounds of the gets that had one. */
  readonly maxStalenessesMs: number[] = [];
  readonly deadlines: number[] = [];
  /** All writes received, whatever their outcome. */
  readonly writes: WriteRequest[] = [];
  readonly scans: ScanQuery[] = [];
  readonly txns: TxnRequest[] = [];
  /** The feeds of all watches, including closed ones. */
  readonly feeds: ScriptedFeed[] = [];
  flushes = 0;
  /** Nodes that are leaving. */
  readonly leaving = new Set<string>();
  /** While set, every operation fails with this error. */
  failure: NodeError | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#stored.size;
  }

  get heldWrites(): number {
    return this.#held.length;
  }

  get clusterListeners(): number {
    return this.#listeners.size;
  }

  /** Completes the writes that were held back. */
  release(): void {
    const held = this.#held;
    this.#held = [];
    this.holding = false;
    for (const apply of held) apply();
  }

  /** Publishes a new view of the cluster. */
  changeCluster(): void {
    this.#epoch++;
    for (const listener of this.#listeners) listener();
  }

  get(
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
    maxStalenessMs = 0,
  ): void {
    this.consistencies.push(consistency);
    if (maxStalenessMs > 0) this.maxStalenessesMs.push(maxStalenessMs);
    this.deadlines.push(deadlineMs);
    const wrong = this.failure ?? keyError(key);
    if (wrong !== undefined) {
      sink.failed(tag, wrong);
      return;
    }
    const stored = this.#stored.get(nameOf(key));
    if (stored === undefined) sink.absent(tag);
    else sink.value(tag, stored.value, TERM, stored.index, stored.expiresAtMs);
  }

  write(request: WriteRequest): void {
    this.writes.push(request);
    this.#later(() => this.#apply(request));
  }

  #later(apply: () => void): void {
    if (this.holding) this.#held.push(apply);
    else this.#clock.nextTurn(apply);
  }

  #store(key: Uint8Array, value: Uint8Array, ttlMs: number, index: number): Stored {
    const expiresAtMs = ttlMs === 0 ? 0 : Math.floor(this.#clock.now()) + ttlMs;
    const stored = { key: new Uint8Array(key), value: new Uint8Array(value), index, expiresAtMs };
    this.#stored.set(nameOf(key), stored);
    return stored;
  }

  #apply({ operations, cancelled, deadlineMs, sink }: WriteRequest): void {
    const refused = cancelled
      ? new NodeError('CANCELLED', 'The caller cancelled the write before it was started')
      : this.#clock.monotonic() > deadlineMs
        ? new NodeError('DEADLINE_EXCEEDED', 'The deadline passed before the write was started')
        : operations.map((operation) => this.#refusal(operation)).find((error) => error !== undefined);
    if (refused !== undefined) {
      for (const { tag } of operations) sink.failed(tag, refused);
      return;
    }
    const index = ++this.#index;
    for (const { kind, key, value, ttlMs, tag } of operations) {
      const existed = kind === 'put' || this.#stored.has(nameOf(key));
      if (kind === 'put') this.#store(key, value, ttlMs, index);
      else this.#stored.delete(nameOf(key));
      sink.written(tag, TERM, index, existed);
    }
  }

  #refusal(operation: WriteRequest['operations'][number]): NodeError | undefined {
    const { key, value, ifAbsent, ifVersion } = operation;
    const wrong = this.failure ?? keyError(key);
    if (wrong !== undefined) return wrong;
    if (value.length > LIMITS.valueBytesMax) {
      return new NodeError('INVALID_ARGUMENT', `value has ${value.length} bytes: the limit is ${LIMITS.valueBytesMax}`);
    }
    const stored = this.#stored.get(nameOf(key));
    const current = stored && { term: TERM, index: stored.index };
    if (ifAbsent && current !== undefined) return new NodeError('ALREADY_EXISTS', 'The key exists', { current });
    if (ifVersion !== undefined && (current?.index !== ifVersion.index || ifVersion.term !== TERM)) {
      return new NodeError('VERSION_MISMATCH', 'The key has another version', { current });
    }
    return undefined;
  }

  /** Evaluates checks. It does not evaluate the bounds of increments, or whether a touched key exists. */
  async txn(request: TxnRequest): Promise<TxnResult> {
    this.txns.push(request);
    await new Promise<void>((resolve) => this.#later(resolve));
    if (this.failure !== undefined) throw this.failure;
    if (request.cancelled) throw new NodeError('CANCELLED', 'The caller cancelled the transaction before it started');
    const { checks, reads, writes } = request.txn;
    for (const [index, check] of checks.entries()) {
      const current = this.#read(check.key)?.version;
      const exists = current !== undefined;
      const holds =
        check.kind === 'version' ? current?.index === check.version.index : exists === (check.kind === 'present');
      if (!holds) return { ok: false, reason: 'check', index, current };
    }
    if (writes.length > 0) this.#index++;
    return { ok: true, reads: reads.map((key) => this.#read(key)), writes: writes.map((each) => this.#writeOne(each)) };
  }

  #read(key: Uint8Array): TxnRead | undefined {
    const stored = this.#stored.get(nameOf(key));
    if (stored === undefined) return undefined;
    return { value: stored.value, version: { term: TERM, index: stored.index }, expiresAtMs: stored.expiresAtMs };
  }

  #writeOne(write: TxnWrite): TxnWriteResult {
    const { key } = write;
    const result = { version: { term: TERM, index: this.#index }, deleted: false, value: 0n, expiresAtMs: 0 };
    if (write.kind === 'delete') return { ...result, deleted: this.#stored.delete(nameOf(key)) };
    const before = this.#read(key);
    let bytes = write.kind === 'put' ? write.value : (before?.value ?? new Uint8Array(0));
    if (write.kind === 'increment') {
      result.value = BigInt(nameOf(bytes)) + write.by;
      bytes = Buffer.from(String(result.value));
    }
    if (write.kind === 'touch' && before !== undefined) result.version = before.version;
    return { ...result, expiresAtMs: this.#store(key, bytes, write.ttlMs, result.version.index).expiresAtMs };
  }

  watch(query: WatchQuery): ScriptedFeed {
    if (this.failure !== undefined) throw this.failure;
    const feed = new ScriptedFeed(query);
    this.feeds.push(feed);
    return feed;
  }

  async scan(query: ScanQuery): Promise<ScanPage> {
    this.scans.push(query);
    if (this.failure !== undefined) throw this.failure;
    const range = rangeOf(query);
    const { lower, upper, lowerExclusive, upperExclusive } = range;
    const found = [...this.#stored.values()]
      .filter(({ key }) => lower === undefined || compareKeys(key, lower) >= Number(lowerExclusive))
      .filter(({ key }) => upper === undefined || compareKeys(upper, key) >= Number(upperExclusive))
      .sort((a, b) => compareKeys(a.key, b.key) * (range.reverse ? -1 : 1));
    const page = found.slice(0, pageLimit(query.limit));
    const nextToken = page.length < found.length ? encodeToken(page.at(-1)!.key) : NO_TOKEN;
    if (query.countOnly) {
      const needsView = query.openSnapshot && nextToken.length > 0;
      return { entries: [], count: page.length, nextToken, ...(needsView && { view: Uint8Array.of(1) }) };
    }
    return {
      entries: page.map(({ key, value, index }) => ({ key, value, version: { term: TERM, index } })),
      nextToken,
    };
  }

  status(): NodeStatus {
    return {
      nodeId: 'node-1',
      version: '0.1.0',
      uptimeMs: 1234.5,
      ready: this.ready,
      problems: [],
      facts: { ready: this.ready, findings: [] },
      reasons: this.ready ? [] : ['The log is being read'],
      clusterId: new Uint8Array(16).fill(7),
      shardCount: 1024,
      activeShards: 3,
      groupCount: 0,
      activeGroups: 0,
      storage: {
        memtableBytes: 100,
        memtables: 1,
        tableBytes: 2000,
        levelTables: [1, 2],
        levelBytes: [500, 1500],
        blockCacheBytes: 300,
        keyFiles: { count: 2, bytes: 60, memoryBytes: 40 },
      },
      log: { segments: 1, bytes: 4096 },
    };
  }

  cluster(): ClusterSnapshot {
    return {
      clusterId: new Uint8Array(16).fill(7),
      epoch: this.#epoch,
      revision: this.#epoch,
      shardCount: 4,
      replicationFactor: 1,
      nodes: [
        {
          nodeId: 'node-1',
          state: 'alive',
          version: '0.1.0',
          httpAddress: '127.0.0.1:8080',
          leaving: this.leaving.has('node-1'),
        },
      ],
      stores: [{ nodeId: 'node-1', store: 0, address: '127.0.0.1:7447' }],
      shardLeaders: [1, 1, 1, 1],
      shardTerms: [],
      replicaCounts: [],
      replicas: [],
    };
  }

  timeMs(): number {
    return this.#clock.now();
  }

  featureLevel(): number {
    return FEATURE_LEVEL;
  }

  onClusterChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async decommission(nodeId: string, isLeaving: boolean): Promise<Departure> {
    if (isLeaving) this.leaving.add(nodeId);
    else this.leaving.delete(nodeId);
    return { replicas: 7, removed: false };
  }

  async split(): Promise<never> {
    throw new NodeError('UNIMPLEMENTED', 'This node has no Raft groups.');
  }

  readonly topologyChanges: unknown[] = [];

  async changeTopology(change) {
    return this.topologyChanges.push(change);
  }

  async topology() {
    const leaders = { leaderZones: [], groupsByLeaderZone: {}, leaderObstacle: '' };
    return {
      revision: 0,
      replicationFactor: 1,
      groups: 1,
      settledGroups: 1,
      failureTolerance: 0,
      silentNodes: [],
      ...leaders,
    };
  }

  async splitProgress() {
    return { split: undefined, downMembers: [] };
  }

  async check(): Promise<never> {
    throw new NodeError('UNIMPLEMENTED', 'This node has no replicas to compare.');
  }

  async compact(): Promise<never> {
    throw new NodeError('UNIMPLEMENTED', 'This node has no tables to compact.');
  }

  async flush(): Promise<void> {
    this.flushes++;
  }
}

const keyError = (key: Uint8Array): NodeError | undefined =>
  key.length >= LIMITS.keyBytesMin && key.length <= LIMITS.keyBytesMax
    ? undefined
    : new NodeError('INVALID_ARGUMENT', `key has ${key.length} bytes: allowed are 1 to ${LIMITS.keyBytesMax}`);
