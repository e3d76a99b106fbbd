// Nodes with scripted faults, which a real cluster shows only by chance. Each is the server's real client port behind a
// TCP proxy, and all nodes of a cluster share one store in memory.
import { randomBytes } from 'node:crypto';
import { type FaultLink, FaultProxy } from 'nori-testkit';
import { type ErrorCodeName, isWritingTxn, NodeRole } from 'norikv-protocol';
import { systemClock as clock } from '../../packages/nori-io/src/index.js';
import { RecordingMeter } from '../../packages/nori-observe/src/index.js';
import { Readiness } from '../../packages/norikv-server/src/adapters/requests/readiness.js';
import { ClientPort } from '../../packages/norikv-server/src/adapters/rpc/client-port.js';
import { RequestMetrics } from '../../packages/norikv-server/src/adapters/telemetry/request-metrics.js';
import { QuorumSignal } from '../../packages/norikv-server/src/core/cluster/quorum-signal.js';
import { RoleMonitor } from '../../packages/norikv-server/src/core/cluster/role-monitor.js';
import type { TxnResult } from '../../packages/norikv-server/src/domain/kv/txn.js';
import { NodeError } from '../../packages/norikv-server/src/domain/node-error.js';
import type { WatchQuery } from '../../packages/norikv-server/src/ports/change-feed.js';
import type {
  ClusterSnapshot,
  NodeStatus,
  ReadConsistency,
  ResultSink,
  ScanPage,
  ScanQuery,
  TxnRequest,
  WriteIdentity,
  WriteRequest,
} from '../../packages/norikv-server/src/ports/kv.js';
import { silentLogger } from '../../packages/norikv-server/src/ports/logger.js';
import type { CallOrigin, Tracing } from '../../packages/norikv-server/src/ports/trace.js';
import { testAccess } from '../../packages/norikv-server/test/adapters/support/access.js';
import { testAdmission } from '../../packages/norikv-server/test/adapters/support/admission.js';
import { MemoryNode } from '../../packages/norikv-server/test/adapters/support/memory-node.js';
import type { ScriptedFeed } from '../../packages/norikv-server/test/adapters/support/scripted-feed.js';
import { PIPELINE_UPGRADE } from '../../packages/norikv-server/test/node-process.js';
import { ScriptedWatches } from './scripted-watches.js';

/** An operation, an atomic batch or a transaction, as it reached a node. A read-only transaction is a `get`. */
export interface Attempt {
  readonly node: ScriptedNode;
  readonly kind: 'get' | 'write' | 'scan';
  /** The first key, or the prefix of a scan or range delete. */
  readonly key: string;
  readonly traceId: string | undefined;
  readonly identity?: WriteIdentity | undefined;
  readonly ttlMs?: number;
  /** Set for a read or a transaction. */
  readonly level?: ReadConsistency;
  /** Set for a transaction. */
  readonly request?: TxnRequest;
}

/** What a node does with an attempt: execute it, never respond, refuse it for overload, or fail it with this code. */
export type Reaction = 'serve' | 'ignore' | 'overload' | ErrorCodeName;

/** Reports the result of one row of a write. */
type RowResult = (sink: ResultSink, tag: number) => void;

export const newClusterId = (): string => randomBytes(16).toString('hex');

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/**
 * Every node records each attempt in {@link attempts}, and then does what {@link script} returns. Any node serves any
 * key, as if it forwarded to the leader. A write that is served is applied even if it was cancelled or is late, and its
 * retries get its first outcome.
 */
export class ScriptedCluster {
  readonly nodes: ScriptedNode[] = [];
  readonly attempts: Attempt[] = [];
  readonly store = new MemoryNode(clock);
  readonly watches = new ScriptedWatches();
  script: (attempt: Attempt) => Reaction | Promise<Reaction> = () => 'serve';
  /** Views name these addresses instead of the nodes' own. */
  advertised: readonly string[] | undefined;
  /** The numbers of the nodes that views list as the replicas of every shard. Default: all. */
  replicas: readonly number[] | undefined;
  readonly #outcomes = new Map<string, Promise<RowResult[]>>();
  readonly #txnResults = new Map<string, Promise<TxnResult>>();
  #leader = 0;
  #term = 1;

  private constructor(readonly id: string) {}

  static async start(
    nodes: number,
    id: string,
    reportsRoles = false,
    upgrade = PIPELINE_UPGRADE ?? 'auto',
  ): Promise<ScriptedCluster> {
    const cluster = new ScriptedCluster(id);
    for (let number = 1; number <= nodes; number++) {
      cluster.nodes.push(
        await new ScriptedNode(cluster, `n${number}`, await FaultProxy.open()).listen(reportsRoles, upgrade),
      );
    }
    return cluster;
  }

  get endpoints(): string[] {
    return this.nodes.map(({ address }) => address);
  }

  attemptsOf(key: string): Attempt[] {
    return this.attempts.filter((attempt) => attempt.key === key);
  }

  /** Makes `node` the leader of all shards in the views, which only the Node.js SDK routes by. */
  elect(node: ScriptedNode): void {
    this.#leader = this.nodes.indexOf(node);
    this.#term++;
    for (const each of this.nodes) each.changeCluster();
  }

  view(): ClusterSnapshot {
    const { shardCount, nodes } = this.store.cluster();
    const perShard = <T>(value: T): T[] => new Array(shardCount).fill(value);
    const replicas = this.replicas ?? this.nodes.map((_, at) => at + 1);
    return {
      ...{ clusterId: Buffer.from(this.id, 'hex'), epoch: 1, revision: this.#term },
      ...{ shardCount, replicationFactor: this.nodes.length },
      nodes: this.nodes.map(({ nodeId }) => ({ ...nodes[0]!, nodeId })),
      stores: this.nodes.map(({ nodeId, address }, at) => ({
        nodeId,
        store: 0,
        address: this.advertised?.[at] ?? address,
      })),
      shardLeaders: perShard(this.#leader + 1),
      shardTerms: perShard(this.#term),
      replicaCounts: perShard(replicas.length),
      replicas: perShard(replicas).flat(),
    };
  }

  /** Applies a write, unless its idempotency key is known. */
  apply({ operations, identity }: WriteRequest): Promise<RowResult[]> {
    const name = identity === undefined ? `${this.#outcomes.size}` : `${identity.clientId} ${identity.sequence}`;
    const outcome =
      this.#outcomes.get(name) ??
      new Promise<RowResult[]>((resolve) => {
        const results: RowResult[] = [];
        const add = (result: RowResult) => results.push(result) === operations.length && resolve(results);
        const sink = {
          written: (_, term, index, existed) => void add((to, tag) => to.written(tag, term, index, existed)),
          failed: (_, error) => void add((to, tag) => to.failed(tag, error)),
        } as ResultSink;
        this.store.write({ operations, identity, sink, cancelled: false, deadlineMs: Number.POSITIVE_INFINITY });
      });
    this.#outcomes.set(name, outcome);
    return outcome;
  }

  /** Applies a transaction, unless its idempotency key is known. */
  applyTxn(request: TxnRequest): Promise<TxnResult> {
    const { identity } = request;
    const name = identity === undefined ? `${this.#txnResults.size}` : `${identity.clientId} ${identity.sequence}`;
    const result = this.#txnResults.get(name) ?? this.store.txn({ ...request, cancelled: false });
    this.#txnResults.set(name, result);
    return result;
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
  }
}

export class ScriptedNode extends MemoryNode {
  /** The address of the proxy. */
  readonly address: string;
  /** The node is frozen while this is `held`, and down while it is `cut`. */
  readonly link: FaultLink;
  readonly quorum = new QuorumSignal();
  role: NodeRole = NodeRole.UNSPECIFIED;
  /** Its views have the previous protocol revision. Takes effect through a mock in conformance.sdks.test.ts. */
  isOlder = false;
  readonly #cluster: ScriptedCluster;
  readonly #proxy: FaultProxy;
  readonly #meter = new RecordingMeter();
  #port: ClientPort | undefined;
  /** From the port's tracing hook, which runs just before the operation reaches the node. */
  #traceId: string | undefined;

  constructor(
    cluster: ScriptedCluster,
    readonly nodeId: string,
    proxy: FaultProxy,
  ) {
    super(clock);
    this.#cluster = cluster;
    this.#proxy = proxy;
    this.address = proxy.address;
    this.link = proxy.link();
  }

  /** The open pipelines. */
  get carriers() {
    const count = (carrier: string) => this.#meter.value('norikv_rpc_pipeline_carriers', { carrier });
    return { grpc: count('grpc'), upgrade: count('upgrade') };
  }

  async listen(reportsRole: boolean, pipelineUpgrade: string): Promise<this> {
    const meter = this.#meter;
    this.#port = new ClientPort({
      ...{ clock, meter, logger: silentLogger, pipelineUpgrade },
      access: testAccess(this).access,
      admission: testAdmission(clock),
      metrics: new RequestMetrics(meter),
      readiness: new Readiness(this, clock),
      quorum: this.quorum,
      roles: reportsRole ? new RoleMonitor(clock, () => this.role) : undefined,
      address: { host: '127.0.0.1', port: 0 },
      // The port would otherwise close the connections of a frozen node, which that node cannot do.
      limits: { sniffTimeoutMs: 600_000, pingIntervalMs: 600_000 },
      tracing: this.#tracing(),
    });
    this.#proxy.target = `127.0.0.1:${(await this.#port.listen()).port}`;
    return this;
  }

  async stop(): Promise<void> {
    await Promise.all([this.#proxy.close(), this.#port?.close()]);
  }

  drain(): Promise<void> {
    return this.#port!.drain(600_000);
  }

  /** Ends this node's connections. From now on, `other` responds at its address. */
  replaceWith(other: ScriptedNode): void {
    this.#proxy.target = other.#proxy.target;
    this.link.reset();
  }

  override get(key: Uint8Array, consistency: ReadConsistency, deadlineMs: number, sink: ResultSink, tag: number): void {
    this.#admit({ kind: 'get', key: text(key), level: consistency }).then(
      () => this.#cluster.store.get(key, consistency, deadlineMs, sink, tag),
      (error) => sink.failed(tag, error),
    );
  }

  override write(request: WriteRequest): void {
    const { operations, identity, sink } = request;
    const { key, ttlMs } = operations[0]!;
    this.#admit({ kind: 'write', key: text(key), identity, ttlMs }).then(
      async () => {
        for (const [row, report] of (await this.#cluster.apply(request)).entries()) report(sink, operations[row]!.tag);
      },
      (error) => {
        for (const { tag } of operations) sink.failed(tag, error);
      },
    );
  }

  override async txn(request: TxnRequest): Promise<TxnResult> {
    const { checks, reads, writes, deleteRange, consistency: level = 'linearizable' } = request.txn;
    const key = text(checks[0]?.key ?? reads[0] ?? writes[0]?.key ?? deleteRange?.prefix);
    await this.#admit({
      kind: isWritingTxn(request.txn) ? 'write' : 'get',
      key,
      level,
      identity: request.identity,
      request,
    });
    return this.#cluster.applyTxn(request);
  }

  override watch(query: WatchQuery): ScriptedFeed {
    return this.#cluster.watches.open(this, query);
  }

  override async scan(query: ScanQuery): Promise<ScanPage> {
    await this.#admit({ kind: 'scan', key: text(query.prefix), level: query.consistency });
    return this.#cluster.store.scan(query);
  }

  override status(): NodeStatus {
    return { ...super.status(), nodeId: this.nodeId, clusterId: this.cluster().clusterId };
  }

  override cluster(): ClusterSnapshot {
    // The mock sees this node only through its guard.
    return { ...this.#cluster.view(), isOlder: this.isOlder };
  }

  #tracing(origin?: CallOrigin): Tracing {
    return {
      within: (call) => this.#tracing(call),
      begin: (_name, _startMs, traceparent) => {
        this.#traceId = (traceparent ?? origin?.traceparent)?.split('-')[1];
        return undefined;
      },
    };
  }

  /** Resolves if the script serves the attempt. */
  async #admit(fields: Omit<Attempt, 'node' | 'traceId'>): Promise<void> {
    const attempt = { ...fields, node: this, traceId: this.#traceId };
    this.#traceId = undefined;
    this.#cluster.attempts.push(attempt);
    const reaction = await this.#cluster.script(attempt);
    if (reaction === 'ignore') await new Promise(() => {});
    else if (reaction === 'overload') throw new NodeError('RESOURCE_EXHAUSTED', 'scripted', { retryAfterMs: 500 });
    else if (reaction !== 'serve') throw new NodeError(reaction, 'scripted');
  }
}
