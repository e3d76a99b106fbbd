import { Consistency, type ErrorCodeName, type OperationRule, type RowKind, RULE_OF_KIND } from 'norikv-protocol';
import { type Attempt, invalidArgument, keepAttempt, type NoriError } from './common/errors.js';
import type { BatchResult, Version } from './common/types.js';
import type { DeadlineEntry } from './deadlines.js';

/** The states of an {@link Operation}. */
export const STATE = { fresh: 0, queued: 1, sent: 2, parked: 3, done: 4 } as const;

/** One of {@link STATE}. */
export type OperationState = (typeof STATE)[keyof typeof STATE];

/** The `shard` of an operation that any node can serve. */
export const ANY_SHARD = -1;
/** Likewise, but it involves the leaders of all shards, so it is cheapest on a node that leads most of them. */
export const ALL_SHARDS = -2;
/** The `shard` of every key until a lazy client has learnt the number of shards. */
export const UNKNOWN_SHARD = -3;

/** The channel that holds a queued or in-flight operation. */
export interface OperationHolder {
  readonly address: string;
  /** Releases a settled operation. With `cancel`, also asks the node not to start it. */
  release(operation: Operation, cancel: boolean): void;
}

/** One row of a frame: a request for one key. */
export interface OperationRow {
  readonly kind: RowKind;
  readonly key: Uint8Array;
  /** The value of a put, the encoded request of a scan or transaction, and otherwise empty. */
  readonly value: Uint8Array;
  /** 0 means no expiry. For a put with an absolute expiry, it is that time. */
  readonly ttlMs: number;
  readonly ifAbsent: boolean;
  readonly ifVersion: Version | undefined;
}

/** The approximate size of a row in a frame, excluding key and value. */
const ROW_BYTES = 32;

type Resolve = (value: never) => void;
type Reject = (error: NoriError) => void;

let resolveOfLast: Resolve;
let rejectOfLast: Reject;
/** A promise executor shared by all operations, which avoids one closure per operation. */
const capture = (resolve: Resolve, reject: Reject): void => {
  resolveOfLast = resolve;
  rejectOfLast = reject;
};

/**
 * One row of a frame, or the consecutive rows of an atomic batch, with its progress and the caller's promise. This is
 * on the hot path: an operation allocates one object and one promise.
 *
 *     fresh ──> queued ──> sent ──> done
 *                 ^  │       │
 *                 │  v       v
 *                 └─ parked <┘      (parked: backing off before a retry)
 */
export class Operation implements DeadlineEntry, OperationRow {
  // DeadlineEntry.
  dueMs = 0;
  wheelPrevious: DeadlineEntry | undefined = undefined;
  wheelNext: DeadlineEntry | undefined = undefined;
  wheelSlot = -1;

  readonly promise: Promise<unknown>;
  readonly #resolve: Resolve;
  readonly #reject: Reject;
  state: OperationState = STATE.fresh;
  readonly kind: RowKind;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttlMs: number;
  readonly ifAbsent: boolean;
  readonly ifVersion: Version | undefined;
  /** For gets: the protocol's `Consistency` value. */
  readonly consistency: number;
  /** The rows of an atomic batch. Undefined if the operation is its own single row. */
  readonly rows: readonly OperationRow[] | undefined;
  /** That of its kind. A batch has the kind of its first row. */
  readonly rule: OperationRule;
  /** The approximate size in a frame. */
  readonly bytes: number;
  /** For `stale_ok` gets. 0 means no bound. */
  maxStalenessMs = 0;
  /** The W3C trace context, or an empty string. */
  traceparent = '';
  /** How often the read was routed to a replica other than the leader. */
  hedges = 0;
  /** The key's shard, {@link ANY_SHARD} or {@link ALL_SHARDS}. */
  shard = 0;
  signal: AbortSignal | undefined = undefined;
  /** The submission time and the deadline, in milliseconds of the client's clock. */
  startedMs = 0;
  deadlineMs = 0;
  /** 0 for reads. */
  sequence = 0;
  /** -1 until the first attempt is sent. */
  firstSentMs = -1;
  /** The same moment by the wall clock, which keeps running while the machine is suspended. */
  firstSentAtMs = 0;
  /** The channel on which it is queued or in flight. */
  channel: OperationHolder | undefined = undefined;
  /** When the current attempt started. */
  attemptMs = 0;
  /** An attempt is not overdue for this long, because the node may have queued it. */
  queuedMs = 0;
  /** The ID of its first row on the stream of the latest attempt. */
  id = 0;
  /** An earlier attempt of the write may have been applied. */
  ambiguous = false;
  /** The number of failed attempts. */
  failures = 0;
  attempts: Attempt[] | undefined = undefined;
  /** The earlier attempts that are still in flight, each as an operation of its own. */
  earlier: Operation[] | undefined = undefined;
  /** For such an attempt: the operation that its result settles. */
  original: Operation | undefined = undefined;
  /** The refusal that is not reported yet, because an earlier attempt may still return a result. */
  refusal: ReportedError | undefined = undefined;
  /** Set once a node has returned `QUORUM_UNAVAILABLE` for it. */
  noQuorum: NoQuorum | undefined = undefined;
  /** The results of a batch's rows, filled in as they arrive. */
  results: BatchResult[] | undefined = undefined;
  #rowsLeft = 0;

  /** @throws NoriError `INVALID_ARGUMENT` if a row has an unknown kind */
  constructor(row: OperationRow, consistency: number = Consistency.UNSPECIFIED, rows?: readonly OperationRow[]) {
    this.rule = ruleOf(row);
    rows?.forEach(ruleOf);
    this.promise = new Promise(capture);
    this.#resolve = resolveOfLast;
    this.#reject = rejectOfLast;
    this.kind = row.kind;
    this.key = row.key;
    this.value = row.value;
    this.ttlMs = row.ttlMs;
    this.ifAbsent = row.ifAbsent;
    this.ifVersion = row.ifVersion;
    this.consistency = consistency;
    this.rows = rows;
    this.bytes = rows === undefined ? row.key.length + row.value.length + ROW_BYTES : bytesOf(rows);
  }

  /** Whether any replica may serve it. */
  get mayBeStale(): boolean {
    return this.consistency === Consistency.STALE_OK;
  }

  get write(): boolean {
    return this.rule.isWrite;
  }

  /** For the message of its error. A scan has none, and the sender of a transaction names its keys. */
  get keys(): Uint8Array[] {
    return this.rule.hasKey ? (this.rows ?? [this]).map(({ key }) => key) : [];
  }

  get rowCount(): number {
    return this.rows === undefined ? 1 : this.rows.length;
  }

  /** Marks the operation as no longer held by a channel. */
  detach(): void {
    this.channel = undefined;
    this.state = STATE.fresh;
  }

  /** Returns an operation that takes over the attempt in flight, so that this one can be sent again meanwhile. */
  splitAttempt(holder: OperationHolder): Operation {
    const attempt = new Operation(this, this.consistency, this.rows);
    attempt.original = this;
    attempt.channel = holder;
    attempt.state = STATE.sent;
    attempt.id = this.id;
    attempt.attemptMs = this.attemptMs;
    attempt.results = this.results;
    attempt.#rowsLeft = this.#rowsLeft;
    (this.earlier ??= []).push(attempt);
    this.detach();
    return attempt;
  }

  /** Ends an earlier attempt, and returns its operation. */
  endAttempt(): Operation {
    const original = this.original!;
    const others = original.earlier!.filter((other) => other !== this);
    original.earlier = others.length > 0 ? others : undefined;
    this.state = STATE.done;
    return original;
  }

  /** Resets the row results of a batch for a new attempt. */
  expectRows(): void {
    if (this.rows === undefined) return;
    this.results = new Array(this.rows.length);
    this.#rowsLeft = this.rows.length;
  }

  /** Records the result of one row of a batch. Returns true if it was the last. */
  takeRow(row: number, result: BatchResult): boolean {
    if (this.results![row] === undefined) this.#rowsLeft--;
    this.results![row] = result;
    return this.#rowsLeft === 0;
  }

  /** Adds a failed attempt to the history reported in errors. */
  record(attempt: Attempt): void {
    keepAttempt((this.attempts ??= []), attempt);
  }

  resolve(result: unknown): void {
    this.#resolve(result as never);
  }

  reject(error: NoriError): void {
    this.#reject(error);
  }
}

/** A node would reject the whole frame of an unknown kind, and so fail the other operations of the stream. */
const ruleOf = ({ kind }: OperationRow): OperationRule => {
  const rule = RULE_OF_KIND[kind];
  if (rule === undefined) throw invalidArgument(`Unknown operation kind ${kind}; nothing was sent`);
  return rule;
};

const bytesOf = (rows: readonly OperationRow[]): number => {
  let bytes = 0;
  for (const row of rows) bytes += row.key.length + row.value.length + ROW_BYTES;
  return bytes;
};

/** Why an attempt failed, as reported by the node or the connection. */
export interface AttemptFailure {
  readonly code: ErrorCodeName;
  readonly message: string;
  readonly current: Version | undefined;
  readonly writeIndex?: number | undefined;
  readonly leaderAddress: string;
  /** The term in which that node leads, or 0 if it is only the preferred leader. */
  readonly leaderTerm: number;
  readonly retryAfterMs: number;
}

/** The error to report for an operation. */
export type ReportedError = Pick<AttemptFailure, 'code' | 'message'> & Partial<AttemptFailure>;

/** The progress of an operation's search for a node that has a quorum. */
export interface NoQuorum {
  /** The nodes that have reported none. */
  readonly addresses: Set<string>;
  /** The time of the first report, and the leader's term that was known then. */
  readonly sinceMs: number;
  readonly term: number;
  /** The last report came over a proxy connection. */
  wasForwarded: boolean;
  /** Where the last report came from, and how many connections that channel had had. */
  channel: OperationHolder;
  connects: number;
  /** How far the last resort has come, which is a new connection of that channel. */
  replacement: 'untried' | 'awaited' | 'tried';
  /** The last report, while the operation is parked until the other nodes' state is known. */
  undecided: AttemptFailure | undefined;
}
