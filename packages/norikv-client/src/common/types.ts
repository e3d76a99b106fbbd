// Arguments and results of the client's methods.

/** A key or value. A string is sent as UTF-8, and bytes are copied before the call returns. */
export type Bytes = string | Uint8Array;

/**
 * A key or value that the client returns. This is `Uint8Array<ArrayBuffer>`, which web APIs
 * such as `Response` require, in a form that TypeScript before 5.7 accepts too.
 */
export type ResultBytes = ReturnType<Uint8Array['slice']>;

/**
 * The version of a key: the position of the entry that wrote it in its Raft group's log. Versions of one key compare by
 * term, then by index.
 */
export interface Version {
  /** The Raft term of the entry. */
  readonly term: number;
  /** The position of the entry in the log. */
  readonly index: number;
}

/** A version as any SDK, route or command serializes it: also `'3.14'`, `[3, 14]`, or the JSON text of these. */
export type VersionLike = Version | string | readonly [term: number, index: number];

/**
 * The consistency level of a read.
 *
 * - `linearizable`: confirmed by a quorum, without relying on clocks.
 * - `lease`: saves that round trip, but may be outdated if the leader's clocks have stopped during a pause.
 * - `stale` or `stale_ok`: served from any replica's applied state.
 */
export type Consistency = 'lease' | 'linearizable' | 'stale' | 'stale_ok';

/** How the option `as` decodes values. Keys become strings. */
export type Format = 'json' | 'text';

/** The same options, with `as: 'json'` or `as: 'text'`. */
export type As<Options, F = Format> = Omit<Options, 'as'> & { readonly as: F };

export type AnyFormat<Options> = Omit<Options, 'as'> & { readonly as?: Format | 'bytes' | undefined };

/** A value in a format. The client does not verify that JSON has the type `T`. */
export type Decoded<F extends Format, T> = F extends 'text' ? string : T;

/** Consistency options of gets and scans. */
export interface FreshnessOptions {
  /** Default: `linearizable`. */
  readonly consistency?: Consistency | undefined;
  /**
   * With `stale`: the result includes every write acknowledged at least this many milliseconds before the read. A
   * positive integer. Only a leader can guarantee less than about two heartbeats (600 ms). Default: no bound.
   */
  readonly maxStalenessMs?: number | undefined;
}

/** Options common to all operations. */
export interface OperationOptions {
  /** The deadline in milliseconds, including queueing and retries. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the operation immediately. A write that was already sent fails with `OUTCOME_UNKNOWN`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a call whose reads are never stale, such as `txn`. */
export interface CurrentReadOptions extends OperationOptions {
  /** See {@link Consistency}. Default: `linearizable`. */
  readonly consistency?: 'linearizable' | 'lease' | undefined;
}

/** Options of `put`. */
export interface PutOptions extends OperationOptions {
  /** The time to live in milliseconds, rounded up. Default: no expiry. */
  readonly ttlMs?: number | undefined;
  /** When the key expires, in Unix milliseconds, instead of a `ttlMs`. A time that has passed removes the key. */
  readonly expiresAtMs?: number | undefined;
  /** Keep the key's expiry, instead of a `ttlMs`. The write fails if the key does not exist. */
  readonly keepTtl?: boolean | undefined;
  /** Write only if the key does not exist; otherwise `ALREADY_EXISTS`. */
  readonly ifAbsent?: boolean;
  /** Write only if the key has this version; otherwise `VERSION_MISMATCH`. It may be undefined only with `ifAbsent`. */
  readonly ifVersion?: VersionLike;
}

/** Options of `get`. */
export interface GetOptions extends OperationOptions, FreshnessOptions {
  /**
   * `bytes` (the default), `text` or `json`. The last two select the method's overload with {@link As}, which decodes
   * the value. Invalid UTF-8 or JSON is then `INVALID_ARGUMENT`.
   */
  readonly as?: 'bytes' | undefined;
}

/** Options of `getMany`. */
export interface GetManyOptions extends GetOptions {
  /** False reads each key separately, instead of all at one instant. Default: true, unless the read is stale. */
  readonly snapshot?: boolean | undefined;
}

/** Options of `delete`. */
export interface DeleteOptions extends OperationOptions {
  /** Delete only if the key has this version; otherwise `VERSION_MISMATCH`. */
  readonly ifVersion?: VersionLike;
}

/** Options of `update` and `updateJson`. The deadline covers all rounds, including the time spent in the function. */
export interface UpdateOptions extends CurrentReadOptions {
  /** The time to live of the new value in milliseconds, or null for no expiry. Default: the key keeps its expiry. */
  readonly ttlMs?: number | null | undefined;
  /** When the new value expires, in Unix milliseconds, instead of a `ttlMs`. */
  readonly expiresAtMs?: number | undefined;
  /** True by default, unless `ttlMs` or `expiresAtMs` is given. False removes the expiry. */
  readonly keepTtl?: boolean | undefined;
  /** How often the function may run before the call fails with `CONFLICT`. Default: unlimited. */
  readonly maxAttempts?: number | undefined;
}

/** Computes a key's new value from its entry, which is undefined if the key does not exist. May run several times. */
export type Updater = (entry: GetResult | undefined) => Bytes | PromiseLike<Bytes>;

/** Like {@link Updater}, for a value that is stored as JSON. */
export type JsonUpdater<T> = (value: T | undefined) => T | PromiseLike<T>;

/** `DELETE` or `KEEP`, which the function of an update may return instead of a value. */
export type UpdateAction = symbol & { readonly isUpdateAction: true };

/** An update function that may also return an {@link UpdateAction}. */
export type ActionUpdater<Current, Next> = (
  current: Current | undefined,
) => Next | UpdateAction | PromiseLike<Next | UpdateAction>;

/** The result of `updateJson`: the stored value and its version. */
export interface JsonResult<T> {
  readonly value: T;
  readonly version: Version;
}

/** Options of `batch`. */
export interface BatchOptions extends OperationOptions {
  /**
   * If true (the default), all operations are applied or none is, and conditions are evaluated against the state before
   * the batch. If false, the operations are independent and may be applied in any order.
   */
  readonly atomic?: boolean | undefined;
}

/** The value of a put in a batch or transaction. `putJson` stores it as JSON. */
export type PutValue =
  { readonly type: 'put'; readonly value: Bytes } | { readonly type: 'putJson'; readonly value: unknown };

/** One write of a batch. */
export type BatchOperation =
  | (PutValue & {
      readonly key: Bytes;
      /** The time to live in milliseconds. Default: no expiry. */
      readonly ttlMs?: number | undefined;
      /** When the key expires, in Unix milliseconds, instead of a `ttlMs`. A time that has passed removes the key. */
      readonly expiresAtMs?: number | undefined;
      /** Keep the key's expiry, instead of a `ttlMs`. The write fails if the key does not exist. */
      readonly keepTtl?: boolean | undefined;
      /** Write only if the key does not exist; otherwise `ALREADY_EXISTS`. */
      readonly ifAbsent?: boolean;
      /** Write only if the key has this version; otherwise `VERSION_MISMATCH`. */
      readonly ifVersion?: VersionLike;
    })
  | { readonly type: 'delete'; readonly key: Bytes; readonly ifVersion?: VersionLike };

/** A range of keys, by default all. Bounds are whole keys and compare bytewise. A key must match `prefix` too. */
export interface KeyRange {
  /** Only keys that start with these bytes. For all keys, omit it: an undefined or empty prefix is refused. */
  readonly prefix?: Bytes;
  /** Only keys greater than or equal to this one. */
  readonly gte?: Bytes | undefined;
  /** Only keys greater than this one. Beside `gte`, the narrower applies. */
  readonly gt?: Bytes | undefined;
  /** Only keys less than or equal to this one. */
  readonly lte?: Bytes | undefined;
  /** Only keys less than this one. Beside `lte`, the narrower applies. */
  readonly lt?: Bytes | undefined;
}

/** Options of `count`. */
export interface CountOptions extends KeyRange, FreshnessOptions {
  /**
   * True reads all keys at one instant, and false reads current data page by page. Default: true, except for `page`
   * and for stale reads.
   */
  readonly snapshot?: boolean | undefined;
  /** The deadline for each page in milliseconds. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the scan or count. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a `scan` that may omit the values. */
export interface KeyScanOptions extends CountOptions {
  /** The maximum number of entries. Default: no limit. */
  readonly limit?: number | undefined;
  /** Descending order. */
  readonly reverse?: boolean | undefined;
  /** Adds `expiresAtMs` to the entries that expire. */
  readonly withExpiry?: boolean | undefined;
  /** Yields entries without `value` and `version`, which the nodes then do not read. */
  readonly keysOnly?: boolean | undefined;
  /**
   * `bytes` (the default), `text` or `json`. The last two select the method's overload with {@link As}, which decodes
   * keys to strings, and values to strings or parsed JSON. The scan then throws `INVALID_ARGUMENT` at a binary key (one
   * that is not valid UTF-8) or an invalid value. As JSON, an empty value is null.
   */
  readonly as?: 'bytes' | undefined;
}

/** Options of a `scan` with values. Bounds are whole keys and compare bytewise. A key must match `prefix` too. */
export interface ScanOptions extends KeyScanOptions {
  /** For `true`, see {@link KeyScanOptions}. */
  readonly keysOnly?: false | undefined;
}

/** The options of a scan, for `page`. `limit` is from 1 to 10,000, and 100 by default. */
export type Paged<Options = ScanOptions> = Options & {
  /** The `cursor` or `previous` of another page. Undefined, null and the empty string select the first page. */
  readonly cursor?: string | null | undefined;
};

/** The result of `page`. */
export interface Page<Entry = ScanEntry> {
  /** Fewer than `limit` only at an end of the range. */
  readonly entries: Entry[];
  /** Selects the next page, and needs no escaping in a URL. Undefined on the last page. */
  readonly cursor: string | undefined;
  /** Selects the previous page, if you pass it as `cursor`. Undefined on the first page. */
  readonly previous: string | undefined;
}

/** Options of `deletePrefix`. */
export interface DeletePrefixOptions {
  /** Allows the empty prefix, which deletes all keys. */
  readonly all?: boolean | undefined;
  /** The deadline for each page of keys and each delete in milliseconds. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Stops the call with `CANCELLED`. Deletes that were already sent may still be applied. */
  readonly signal?: AbortSignal | undefined;
}

/** The argument of `deleteRange`. */
export interface DeleteRangeOptions extends KeyRange, Omit<DeletePrefixOptions, 'all'> {}

/** The result of `put`. */
export interface PutResult {
  readonly version: Version;
}

/** The result of `get` for an existing key. */
export interface GetResult<Value = ResultBytes> {
  readonly value: Value;
  /** Pass it as `ifVersion` to write only if the value has not been written since. */
  readonly version: Version;
  /** When the key expires, in Unix milliseconds. Absent if it does not expire, and in the result of `update`. */
  readonly expiresAtMs?: number;
}

/** The result of `delete`. */
export interface DeleteResult {
  /** False if the key did not exist. */
  readonly deleted: boolean;
  /** Version of the deletion itself. */
  readonly version: Version;
}

/** The result of one operation of a `batch`. Only deletes have `deleted`. */
export interface BatchResult {
  readonly version: Version;
  /** False if the key did not exist. */
  readonly deleted?: boolean;
}

/** One entry of a scan with `keysOnly`. */
export interface ScanKey<Key = ResultBytes> {
  readonly key: Key;
  /** With `withExpiry`: when the key expires, in Unix milliseconds. Absent if it does not expire. */
  readonly expiresAtMs?: number;
}

/** One entry of a scan. */
export interface ScanEntry<Value = ResultBytes, Key = ResultBytes> extends ScanKey<Key> {
  readonly value: Value;
  readonly version: Version;
}

/** A node of the cluster. */
export interface NodeView {
  readonly nodeId: string;
  /** The membership state, from failure detection. */
  readonly state: 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';
  /** The version of NoriKV that the node runs. */
  readonly version: string;
  /** The `host:port` of the dashboard, REST API and metrics. */
  readonly httpAddress: string;
  /** The node is being decommissioned, and its replicas are moving to other nodes. */
  readonly leaving: boolean;
}

/** The client endpoint of a node. */
export interface StoreView {
  readonly nodeId: string;
  /** The number of the store within its node. The server has one store per node. */
  readonly store: number;
  /** `host:port` of the client port. */
  readonly address: string;
}

/** The cluster as `watchCluster` yields it. */
export interface ClusterView {
  /** 32 hex digits. It changes, and the epoch starts over, when a restored cluster replaces this one. */
  readonly clusterId: string;
  /** Increases when membership or replica placement changes. Leaders also change within an epoch. */
  readonly epoch: number;
  readonly shardCount: number;
  /** The target number of replicas of each Raft group. */
  readonly replicationFactor: number;
  readonly nodes: readonly NodeView[];
  /** The client endpoints of the nodes. */
  readonly stores: readonly StoreView[];
  /** For each shard, the index in `stores` of its Raft group's leader, or -1 if unknown. */
  readonly shardLeaders: readonly number[];
}

/** Latencies of successful operations in milliseconds. Quantiles are accurate to 4.5%. */
export interface LatencySummary {
  readonly count: number;
  readonly p50Ms: number;
  readonly p95Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** The state of one connection. */
export interface ChannelStats {
  readonly address: string;
  /** True for a proxy connection: the node forwards its operations to leaders that this client cannot reach. */
  readonly passesOn: boolean;
  /** `waiting` is the delay before a reconnect. */
  readonly state: 'connecting' | 'ready' | 'waiting' | 'closed';
  /** Operations waiting to be sent. */
  readonly queued: number;
  /** Operations sent and awaiting a response. */
  readonly inFlight: number;
  /** Connections made after the first. */
  readonly reconnects: number;
  /** Why the last connection failed or ended. */
  readonly lastError: string | undefined;
}

/** The result of `stats`: counters since `connect`, and current queue sizes. */
export interface ClientStats {
  readonly succeeded: number;
  readonly failed: number;
  /** Failed operations by error code. */
  readonly failures: Readonly<Record<string, number>>;
  /** Retries of operations, including hedged reads. */
  readonly retries: number;
  /** Request frames sent. Each carries one or more operations. */
  readonly framesSent: number;
  /** The reads and writes in those frames. */
  readonly rowsSent: number;
  /** Unsettled operations. */
  readonly pending: number;
  /** The bytes of the keys and values of unsettled operations. */
  readonly pendingBytes: number;
  readonly latency: LatencySummary;
  /** One entry per connection. */
  readonly channels: readonly ChannelStats[];
}
