// Protocol limits and default ports. Clients check limits before sending, and servers before decoding.

const KIB = 1024;
const MIB = 1024 * KIB;

/** Protocol limits. Sizes are in bytes, and bounds are inclusive. */
export const LIMITS = Object.freeze({
  /** Keys are not empty. */
  keyBytesMin: 1,
  keyBytesMax: KIB,
  /** Values may be empty. */
  valueBytesMax: MIB,
  /** One request message or operation frame, encoded, without its 5-byte prefix. */
  requestBytesMax: 2 * MIB,
  /** One response message or result frame, encoded. */
  responseBytesMax: 4 * MIB,
  /** Rows in one operation frame, and IDs in its `cancels`. */
  frameRowsMax: 4096,
  /** Entries in a scan page if the request sets no limit. */
  scanLimitDefault: 1000,
  /** The largest page limit that a request may set. */
  scanLimitMax: 10_000,
  /** Entries in a page of a listing if the request sets no limit. */
  pageLimitDefault: 100,
  /** The cursor of a listing, with any white space around it. */
  cursorBytesMax: 4 * KIB,
  /** Key and value bytes in a scan page. A single entry may exceed it. */
  scanPageBytesMax: MIB,
  /** Checks, reads, writes and unchanged ranges in one transaction. */
  txnOperationsMax: 1000,
  /** Bytes of the values that a read-only transaction returns. */
  txnReadBytesMax: 2 * MIB,
  /** The same for a transaction that writes, whose result is stored for its retries. */
  txnStoredReadBytesMax: 64 * KIB,
  /** How long a transaction view can be used. */
  txnViewMsMax: 10_000,
  /** Keys in a range that a transaction view validates. */
  txnRangeKeysMax: 100_000,
  /** A snapshot ends when it has not been read for this long. */
  snapshotIdleMsMax: 60_000,
  viewBytesMax: 64 * KIB,
  /** Keys and prefixes of one watch. */
  watchRangesMax: 1024,
  watchProgressMsMin: 200,
  watchProgressMsDefault: 5000,
  watchProgressMsMax: 60_000,
  /** The latest absolute expiry of a put: the end of the year 9999, in Unix milliseconds. */
  expiresAtMsMax: 253_402_300_799_999,
  clientIdBytes: 16,
  clusterIdBytes: 16,
  /** Write outcomes per client that each Raft group keeps in its deduplication table. */
  outcomesPerClientMax: 1024,
  /** The largest sequence, floor, term, index or time. */
  integerMax: Number.MAX_SAFE_INTEGER,
} as const);

/** The `protocol_revision` that a node of this release reports, and the lowest that its SDKs accept. */
export const PROTOCOL_REVISION = 5;
/** The response header with the node's `protocol_revision`. It accompanies the cluster ID. */
export const REVISION_HEADER = 'norikv-revision';

/** Default ports of a node. */
export const PORTS = Object.freeze({
  /** Clients: Connect, gRPC and gRPC-web over HTTP/1.1 and h2c. */
  client: 7447,
  peer: 7448,
  /** UDP and TCP. */
  gossip: 7449,
  /** Dashboard, REST, health, metrics. */
  http: 8080,
} as const);

/** The number of shards in a cluster. */
export const SHARD_COUNT_DEFAULT = 1024;
