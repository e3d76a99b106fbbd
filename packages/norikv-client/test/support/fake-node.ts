// A fake node for client tests. It serves gRPC on node:http2 streams, stores values in a map, deduplicates writes, and
// injects faults on demand.
import {
  createSecureServer,
  createServer,
  type Http2SecureServer,
  type Http2Server,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo } from 'node:net';
import { create, fromBinary, type MessageInitShape, toBinary } from '@bufbuild/protobuf';
import {
  CLUSTER_ID_HEADER,
  ClusterViewSchema,
  decodeTxnRequest,
  ErrorCode,
  type ErrorDetail,
  ErrorDetailSchema,
  encodeTxnResponse,
  frameMessage,
  HealthCheckResponseSchema,
  KEY_HASH_NAME,
  MessageSplitter,
  OPERATION_KIND,
  type OperationFrame,
  OperationFrameSchema,
  OperationReader,
  PROTOCOL_REVISION,
  ResultFrameBuilder,
  ResultFrameSchema,
  ScanRequestSchema,
  ScanResponseSchema,
  HealthCheckResponse_ServingStatus as ServingStatus,
  StatusResponseSchema,
  type TxnFields,
  type TxnResultFields,
  validateOperationFrame,
  WatchClusterRequestSchema,
  WatchClusterResponseSchema,
} from 'norikv-protocol';

/** A row as the node received it. */
export interface ReceivedRow {
  readonly id: number;
  readonly kind: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly scan: Uint8Array;
  readonly txn: Uint8Array;
  readonly consistency: number;
  readonly timeoutMs: number;
  readonly sequence: number;
  readonly ageMs: number;
  readonly ttlMs: number;
  readonly keepTtl: boolean;
  readonly expiresAtMs: number | undefined;
  readonly ifAbsent: boolean;
  readonly ifVersion: { readonly term: number; readonly index: number } | undefined;
  readonly atomicCount: number;
  readonly traceparent: string;
  readonly client: string;
  readonly floor: number;
  /** It arrived on a proxy connection. */
  readonly isProxy: boolean;
}

/** One Pipeline stream, as hooks see it. */
export interface PipelineCall {
  readonly node: FakeNode;
  readonly stream: ServerHttp2Stream;
  /** Applies rows and responds, as the node does without a hook. */
  respond(rows: readonly ReceivedRow[]): void;
  /** Applies rows without responding. */
  apply(rows: readonly ReceivedRow[]): void;
  /** Sends a message. */
  send(message: Uint8Array): void;
}

/** A view; stores and leaders are those of this one node unless given. */
export interface ViewInit {
  readonly clusterId: Uint8Array;
  readonly epoch: bigint;
  readonly shardCount: number;
  readonly replicationFactor: number;
  readonly keyHash: string;
  /** Default: that of this release. */
  readonly protocolRevision?: number;
  readonly nodes: { nodeId: string; state: number }[];
  readonly stores?: { nodeId: string; store: number; address: string }[];
  readonly shardLeaders?: number[];
  readonly shardTerms?: bigint[];
  readonly shardReplicaCounts?: number[];
  readonly shardReplicas?: number[];
}

type Outcome = (builder: ResultFrameBuilder, id: number) => void;

const UNAVAILABLE = 14;
const UNAUTHENTICATED = 16;

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** An error as a node sends it. */
export const errorDetail = (
  code: keyof typeof ErrorCode,
  init: Omit<MessageInitShape<typeof ErrorDetailSchema>, 'code' | '$typeName' | '$unknown'> = {},
): ErrorDetail => create(ErrorDetailSchema, { message: `scripted ${code}`, ...init, code: ErrorCode[code] });

/** A scripted node. */
export class FakeNode {
  #server: Http2Server | Http2SecureServer | undefined;
  #port = 0;
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #watches = new Set<ServerHttp2Stream>();
  readonly #pipelines = new Set<ServerHttp2Stream>();
  readonly #data = new Map<string, { value: Uint8Array; term: number; index: number }>();
  readonly #outcomes = new Map<string, Outcome>();
  readonly #tokenOf = new WeakMap<ServerHttp2Stream, string>();
  #index = 0;

  /** Rows in the order of arrival, and frames. */
  readonly rows: ReceivedRow[] = [];
  readonly frames: OperationFrame[] = [];
  readonly cancels: number[] = [];
  scans = 0;
  connections = 0;
  healthChecks = 0;
  /** What health checks report. */
  isReady = true;
  /** If set, pipelines behave as if a load balancer had sent them to a node of this cluster. */
  pipelineClusterId: string | undefined;
  /** Replaces the handling of a frame. */
  onRows: ((rows: readonly ReceivedRow[], call: PipelineCall) => void) | undefined;
  /** Replaces the result of a row, unless it returns undefined. */
  onRow: ((row: ReceivedRow) => ErrorDetail | 'silence' | undefined) | undefined;
  /** Called before each scan is served. It can fail the scan or suppress the response. */
  onScan: ((count: number) => keyof typeof ErrorCode | 'silence' | undefined) | undefined;
  /** Gives the result of a transaction that writes. */
  onTxn: ((txn: TxnFields) => TxnResultFields) | undefined;
  /** The node ID that `Admin.Status` reports. */
  nodeId = 'n1';
  /** The certificate and key for TLS. A change applies when the node listens again. */
  tls: { readonly cert: string; readonly key: string } | undefined;
  /** The accepted tokens. Without them, none is required. */
  tokens: Set<string> | undefined;
  /** The token of each stream so far, or an empty string. */
  readonly presented: string[] = [];
  /** Accepts connections but never responds. */
  silent = false;
  view: ViewInit = {
    clusterId: new Uint8Array(16).fill(9),
    epoch: 1n,
    shardCount: 16,
    replicationFactor: 1,
    keyHash: KEY_HASH_NAME,
    nodes: [{ nodeId: 'n1', state: 1 }],
  };

  static async start(
    init: Partial<Pick<FakeNode, 'view' | 'onRows' | 'onRow' | 'silent' | 'nodeId' | 'tls' | 'tokens'>> = {},
  ): Promise<FakeNode> {
    const node = new FakeNode();
    Object.assign(node, init);
    await node.listen();
    return node;
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  get keys(): string[] {
    return [...this.#data.keys()].map((key) => Buffer.from(key, 'hex').toString()).sort();
  }

  /** Listens, on the same port as before if it has listened before. */
  async listen(): Promise<void> {
    const server: Http2Server = this.tls === undefined ? createServer() : createSecureServer(this.tls);
    server.on('connection', (socket) => socket.setNoDelay(true));
    server.on('session', (session) => {
      this.connections++;
      this.#sessions.add(session);
      session.on('error', () => {});
      session.on('close', () => this.#sessions.delete(session));
    });
    server.on('stream', (stream, headers) => {
      stream.on('error', () => {});
      const token = headers.authorization?.replace(/^Bearer /, '') ?? '';
      this.presented.push(token);
      this.#tokenOf.set(stream, token);
      if (this.#isRefused(stream)) this.#finish(stream, UNAUTHENTICATED, 'The token is not valid');
      else if (this.#isForeign(headers[CLUSTER_ID_HEADER])) this.#finish(stream, UNAVAILABLE, 'Another cluster');
      else this.#serve(stream, String(headers[':path']), headers['norikv-pass-on'] === 'true');
    });
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(this.#port, '127.0.0.1', resolve);
    });
    this.#port = (server.address() as AddressInfo).port;
    this.#server = server;
  }

  /** Stores a key directly. */
  preset(key: string, value: string): void {
    this.#data.set(hex(Buffer.from(key)), { value: Buffer.from(value), term: 1, index: ++this.#index });
  }

  /** Ends all connections and stops listening; data stays. */
  async stop(): Promise<void> {
    const server = this.#server;
    if (server === undefined) return;
    this.#server = undefined;
    const closed = new Promise((resolve) => server.close(resolve));
    this.dropConnections();
    await closed;
  }

  dropConnections(): void {
    for (const session of this.#sessions) session.destroy();
  }

  /** Injects a fault into every pipeline stream. */
  endPipelines(fault: (stream: ServerHttp2Stream) => void): void {
    for (const pipeline of this.#pipelines) fault(pipeline);
  }

  /** Drops a token and ends its streams. */
  dropToken(token: string): void {
    this.tokens!.delete(token);
    for (const stream of [...this.#watches, ...this.#pipelines]) if (this.#isRefused(stream)) stream.end();
  }

  /** Sends a frame without rows on every pipeline. */
  notify(notice: MessageInitShape<typeof ResultFrameSchema>): void {
    const message = frameMessage(toBinary(ResultFrameSchema, create(ResultFrameSchema, notice)));
    for (const stream of this.#pipelines) stream.write(message);
  }

  /** Stops responding to operations and new calls, as a paused process does. */
  freeze(): void {
    this.silent = true;
    this.onRows = () => {};
  }

  #isForeign(clusterId: unknown): boolean {
    return clusterId !== undefined && clusterId !== (this.pipelineClusterId ?? hex(this.view.clusterId));
  }

  #isRefused(stream: ServerHttp2Stream): boolean {
    return this.tokens?.has(this.#tokenOf.get(stream)!) === false;
  }

  /** Sends GOAWAY, as a draining node does. */
  goAway(): void {
    for (const session of this.#sessions) session.close();
    for (const watch of this.#watches) watch.end();
  }

  /** Changes the view and sends it to all watchers. */
  publish(change: Partial<ViewInit>): void {
    this.view = { ...this.view, epoch: this.view.epoch + 1n, ...change };
    for (const watch of this.#watches) this.#sendView(watch);
  }

  #sendView(stream: ServerHttp2Stream): void {
    const stores = this.view.stores ?? [{ nodeId: 'n1', store: 0, address: this.address }];
    const shardLeaders = this.view.shardLeaders ?? new Array(this.view.shardCount).fill(1);
    const view = create(ClusterViewSchema, { protocolRevision: PROTOCOL_REVISION, ...this.view, stores, shardLeaders });
    stream.write(frameMessage(toBinary(WatchClusterResponseSchema, create(WatchClusterResponseSchema, { view }))));
  }

  #serve(stream: ServerHttp2Stream, path: string, isProxy: boolean): void {
    if (this.silent) return;
    if (path.endsWith('/WatchCluster')) this.#serveWatch(stream);
    else if (path.endsWith('/Pipeline')) this.#servePipeline(stream, isProxy);
    else if (path.endsWith('/Status')) this.#serveStatus(stream);
    else if (path.endsWith('/Check')) this.#serveHealth(stream);
    else this.#finish(stream, 12);
  }

  #respond(stream: ServerHttp2Stream): void {
    stream.respond({ ':status': 200, 'content-type': 'application/grpc+proto' }, { waitForTrailers: true });
    stream.once('wantTrailers', () =>
      stream.sendTrailers({ 'grpc-status': this.#isRefused(stream) ? UNAUTHENTICATED : 0 }),
    );
  }

  #finish(stream: ServerHttp2Stream, status: number, message = ''): void {
    stream.respond(
      {
        ':status': 200,
        'content-type': 'application/grpc+proto',
        'grpc-status': String(status),
        'grpc-message': message,
      },
      { endStream: true },
    );
  }

  #serveStatus(stream: ServerHttp2Stream): void {
    this.#respond(stream);
    stream.end(frameMessage(toBinary(StatusResponseSchema, create(StatusResponseSchema, { nodeId: this.nodeId }))));
  }

  #serveHealth(stream: ServerHttp2Stream): void {
    this.healthChecks++;
    const status = this.isReady ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
    this.#respond(stream);
    stream.end(frameMessage(toBinary(HealthCheckResponseSchema, create(HealthCheckResponseSchema, { status }))));
  }

  #serveWatch(stream: ServerHttp2Stream): void {
    this.#watches.add(stream);
    stream.on('close', () => this.#watches.delete(stream));
    const splitter = new MessageSplitter((message) => {
      const { knownEpoch } = fromBinary(WatchClusterRequestSchema, message);
      this.#respond(stream);
      if (this.view.epoch > knownEpoch) this.#sendView(stream);
    });
    stream.on('data', (chunk: Buffer) => splitter.push(new Uint8Array(chunk)));
  }

  #servePipeline(stream: ServerHttp2Stream, isProxy: boolean): void {
    this.#respond(stream);
    this.#pipelines.add(stream);
    stream.on('close', () => this.#pipelines.delete(stream));
    const reader = new OperationReader();
    const call: PipelineCall = {
      node: this,
      stream,
      respond: (rows) => this.#respondTo(rows, stream),
      apply: (rows) => this.#execute(rows, new ResultFrameBuilder(), () => {}),
      send: (message) => {
        if (!stream.destroyed && !stream.writableEnded) stream.write(frameMessage(message));
      },
    };
    const splitter = new MessageSplitter((message) => {
      const frame = fromBinary(OperationFrameSchema, message);
      const wrong = validateOperationFrame(frame);
      if (wrong !== undefined) throw new Error(`The client sent a bad frame: ${wrong}`);
      this.frames.push(frame);
      this.cancels.push(...frame.cancels);
      const rows: ReceivedRow[] = [];
      reader.reset(frame);
      while (reader.next()) {
        const { id, kind, key, value, scan, txn, consistency, timeoutMs } = reader;
        const { sequence, ageMs, ttlMs, keepTtl, expiresAtMs, ifAbsent, atomicCount, traceparent } = reader;
        const ifVersion = reader.ifVersion ? { term: reader.ifVersionTerm, index: reader.ifVersionIndex } : undefined;
        const origin = { client: hex(frame.clientId), floor: frame.floor, isProxy };
        const what = { id, kind, key, value, scan, txn, consistency, timeoutMs, keepTtl, expiresAtMs };
        rows.push({ ...what, sequence, ageMs, ttlMs, ifAbsent, ifVersion, atomicCount, traceparent, ...origin });
      }
      this.rows.push(...rows);
      if (rows.length === 0) return;
      if (this.onRows !== undefined) this.onRows(rows, call);
      else call.respond(rows);
    });
    stream.on('data', (chunk: Buffer) => splitter.push(new Uint8Array(chunk)));
    stream.on('end', () => stream.end());
  }

  #respondTo(rows: readonly ReceivedRow[], stream: ServerHttp2Stream): void {
    const builder = new ResultFrameBuilder();
    this.#execute(rows, builder, () => {
      if (builder.bytes > 1024 * 1024) stream.write(builder.take());
    });
    if (builder.rows > 0 && !stream.destroyed && !stream.writableEnded) stream.write(builder.take());
  }

  #execute(rows: readonly ReceivedRow[], builder: ResultFrameBuilder, onGroup: () => void): void {
    for (let at = 0; at < rows.length;) {
      const group = rows.slice(at, at + Math.max(1, rows[at]!.atomicCount));
      at += group.length;
      this.#executeBatch(group, builder);
      onGroup();
    }
  }

  #executeBatch(group: readonly ReceivedRow[], builder: ResultFrameBuilder): void {
    const scripted = group[0]!.kind === OPERATION_KIND.scan ? this.#scriptedScan() : this.onRow?.(group[0]!);
    if (scripted === 'silence') return;
    if (scripted !== undefined) {
      for (const row of group) builder.failed(row.id, scripted);
      return;
    }
    const failure = group.map((row) => this.#check(row)).find((error) => error !== undefined);
    for (const [at, row] of group.entries()) {
      if (row.sequence === 0) {
        this.#apply(row, failure)(builder, row.id);
        continue;
      }
      const identity = `${row.client}:${row.sequence}:${at}`;
      let outcome = this.#outcomes.get(identity);
      if (outcome === undefined) {
        outcome = this.#apply(row, failure);
        this.#outcomes.set(identity, outcome);
      }
      outcome(builder, row.id);
    }
  }

  #check(row: ReceivedRow): ErrorDetail | undefined {
    const entry = this.#data.get(hex(row.key));
    const current = entry === undefined ? {} : { current: { term: BigInt(entry.term), index: BigInt(entry.index) } };
    if (row.ifAbsent && entry !== undefined) return errorDetail('ALREADY_EXISTS', current);
    if (row.ifVersion !== undefined && (entry?.term !== row.ifVersion.term || entry.index !== row.ifVersion.index)) {
      return errorDetail('VERSION_MISMATCH', current);
    }
    return undefined;
  }

  #apply(row: ReceivedRow, failure: ErrorDetail | undefined): Outcome {
    const key = hex(row.key);
    const entry = this.#data.get(key);
    if (failure !== undefined) return (builder, id) => builder.failed(id, failure);
    if (row.kind === 1) {
      return (builder, id) =>
        entry === undefined ? builder.absent(id) : builder.value(id, entry.value, entry.term, entry.index);
    }
    if (row.kind === OPERATION_KIND.scan) return (builder, id) => builder.value(id, this.#scan(row.scan), 0, 0);
    if (row.kind === OPERATION_KIND.readTxn) return (builder, id) => builder.value(id, this.#read(row.txn), 0, 0);
    if (row.kind === OPERATION_KIND.txn && this.onTxn !== undefined) {
      const result = encodeTxnResponse(this.onTxn(decodeTxnRequest(row.txn)));
      return (builder, id) => builder.value(id, result, 0, 0);
    }
    const index = ++this.#index;
    if (row.kind === 2) this.#data.set(key, { value: row.value.slice(), term: 1, index });
    else this.#data.delete(key);
    const existed = row.kind === 2 || entry !== undefined;
    return (builder, id) => builder.written(id, 1, index, existed);
  }

  #read(message: Uint8Array): Uint8Array {
    const reads = decodeTxnRequest(message).reads.map((key) => {
      const entry = this.#data.get(hex(key));
      return entry && { value: entry.value, version: { term: entry.term, index: entry.index }, expiresAtMs: 0 };
    });
    return encodeTxnResponse({ ok: true, reads, writes: [] });
  }

  #scriptedScan(): ErrorDetail | 'silence' | undefined {
    this.scans++;
    const answer = this.onScan?.(this.scans);
    return answer === undefined || answer === 'silence' ? answer : errorDetail(answer);
  }

  #scan(message: Uint8Array): Uint8Array {
    const request = fromBinary(ScanRequestSchema, message);
    const sign = request.reverse ? -1 : 1;
    const prefix = hex(request.prefix);
    const start = request.start === undefined ? undefined : hex(request.start);
    const end = request.end === undefined ? undefined : hex(request.end);
    const from = Number(Buffer.from(request.token).toString() || '0');
    const all = [...this.#data].filter(
      ([key]) =>
        key.startsWith(prefix) &&
        (start === undefined || (request.startExclusive ? key > start : key >= start)) &&
        (end === undefined || (request.endInclusive ? key <= end : key < end)),
    );
    all.sort(([a], [b]) => (a < b ? -sign : sign));
    const to = from + (request.limit || 1000);
    const entries = all.slice(from, to).map(([key, { value, term, index }]) => ({
      key: new Uint8Array(Buffer.from(key, 'hex')),
      value,
      version: { term: BigInt(term), index: BigInt(index) },
    }));
    const nextToken = to < all.length ? new Uint8Array(Buffer.from(String(to))) : new Uint8Array(0);
    // The later pages have current data all the same.
    const view = new Uint8Array(Number(request.openSnapshot && to < all.length && !request.limitIsTotal));
    const found = request.countOnly ? { count: BigInt(entries.length) } : { entries };
    return toBinary(ScanResponseSchema, create(ScanResponseSchema, { ...found, nextToken, view }));
  }
}
