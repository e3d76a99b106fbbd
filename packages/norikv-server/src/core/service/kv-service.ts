// The node behind the driving port: checks what transports hand in, finds the shard, and lets the store do it.
import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import { SHARD_COUNT } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type {
  ClusterSnapshot,
  Departure,
  KvNode,
  NodeStatus,
  ReadConsistency,
  ResultSink,
  ScanPage,
  ScanQuery,
  WriteRequest,
} from '../../ports/kv.js';
import { scanPage } from '../scan/scan.js';
import { ScanAdmission } from '../scan/scan-admission.js';
import type { ScanContext } from '../scan/scan-context.js';
import { hasReplica } from '../scan/scan-part.js';
import { failRequest } from '../store/entry-packer.js';
import type { Store } from '../store/store.js';
import type { Router } from './router.js';
import { freshnessProblem, identityProblem, keyProblem, operationProblem } from './validation.js';

/** What the service is made of. */
export interface KvServiceParts {
  readonly router: Router;
  readonly stores: readonly Store[];
  readonly clock: Clock;
  /** The nodes that share the shards with this one. */
  readonly peers: GroupPeers;
  readonly status: () => NodeStatus;
  readonly cluster: () => ClusterSnapshot;
  readonly decommission: (nodeId: string, isLeaving: boolean) => Promise<Departure>;
}

/** {@link KvNode} over the stores of this node. */
export class KvService implements KvNode {
  readonly #router: Router;
  readonly #stores: readonly Store[];
  readonly #clock: Clock;
  readonly #parts: KvServiceParts;
  readonly #scans: ScanContext;
  readonly #listeners = new Set<() => void>();
  /** Writes to each shard so far. */
  readonly writes = new Float64Array(SHARD_COUNT);

  constructor(parts: KvServiceParts) {
    this.#parts = parts;
    this.#scans = {
      router: parts.router,
      peers: parts.peers,
      clock: parts.clock,
      admission: new ScanAdmission(parts.clock),
    };
    this.#router = parts.router;
    this.#stores = parts.stores;
    this.#clock = parts.clock;
  }

  get(
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
    maxStalenessMs = 0,
  ): void {
    const problem = keyProblem(key) ?? freshnessProblem(consistency, maxStalenessMs);
    if (problem !== undefined) {
      sink.failed(tag, problem);
      return;
    }
    if (deadlineMs !== Number.POSITIVE_INFINITY && deadlineMs <= this.#clock.monotonic()) {
      sink.failed(tag, new NodeError('DEADLINE_EXCEEDED', 'The deadline passed before the read was started.'));
      return;
    }
    const group = this.#router.groupOf(key);
    const store = this.#router.storeOf(group);
    if (maxStalenessMs > 0) {
      // Who leads is fresh enough.
      const isFresh = store.reads.isFresh(group, maxStalenessMs);
      store.reads.get(group, key, isFresh ? 'stale_ok' : 'lease', deadlineMs, sink, tag);
      return;
    }
    if (consistency === 'stale_ok' && !hasReplica(group, store, this.#parts.peers)) {
      sink.failed(tag, store.notLeader(group));
      return;
    }
    store.reads.get(group, key, consistency, deadlineMs, sink, tag);
  }

  write(request: WriteRequest): void {
    const group = this.#admit(request);
    if (group instanceof NodeError) failRequest(request, group);
    else this.#router.storeOf(group).write(group, request);
  }

  /** The group that a request goes to, or why it cannot go anywhere. */
  #admit(request: WriteRequest): number | NodeError {
    const { operations, identity } = request;
    if (identity !== undefined) {
      const problem = identityProblem(identity);
      if (problem !== undefined) return problem;
    }
    let shard = -1;
    let bytes = 0;
    for (const operation of operations) {
      const problem = operationProblem(operation);
      if (problem !== undefined) return problem;
      bytes += operation.key.length + operation.value.length;
      const own = this.#router.shardOf(operation.key);
      if (shard !== -1 && own !== shard) {
        return new NodeError(
          'CROSS_SHARD',
          'An atomic batch must keep to one shard; give its keys one hash tag, as in {user:42}:name and {user:42}:mail.',
        );
      }
      shard = own;
    }
    if (shard === -1) return new NodeError('INVALID_ARGUMENT', 'A write needs at least one operation.');
    if (bytes > LIMITS.requestBytesMax) {
      return new NodeError(
        'INVALID_ARGUMENT',
        `The batch has ${bytes} bytes; the limit of a request is ${LIMITS.requestBytesMax}.`,
      );
    }
    this.writes[shard]! += operations.length;
    return this.#router.groupOfShard(shard);
  }

  async scan(query: ScanQuery): Promise<ScanPage> {
    try {
      return await scanPage(query, this.#scans);
    } catch (error) {
      throw asNodeError(error);
    }
  }

  status(): NodeStatus {
    return this.#parts.status();
  }

  cluster(): ClusterSnapshot {
    return this.#parts.cluster();
  }

  onClusterChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Tells everyone who watches that the cluster view has changed. */
  clusterChanged(): void {
    for (const listener of this.#listeners) listener();
  }

  decommission(nodeId: string, isLeaving: boolean): Promise<Departure> {
    return this.#parts.decommission(nodeId, isLeaving);
  }

  async flush(): Promise<void> {
    try {
      for (const store of this.#stores) await store.flush();
    } catch (error) {
      throw asNodeError(error);
    }
  }
}
