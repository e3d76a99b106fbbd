import type { Counter, Histogram, Meter } from 'nori-observe';
import {
  ERROR_TABLE,
  type ErrorCodeName,
  OPERATIONS,
  type OperationKind,
  type OperationName,
  RULE_OF_KIND,
} from 'norikv-protocol';
import type { SlowOperations } from '../../core/monitoring/slow-operations.js';
import type { KvOperations } from '../../ports/kv.js';
import type { OperationTrace } from '../../ports/trace.js';

/** A value of the `operation` label. */
export type OperationLabel = (typeof OPERATIONS)[OperationName]['label'];

const OPERATION_LABELS: readonly OperationLabel[] = [...new Set(Object.values(OPERATIONS).map(({ label }) => label))];

/** Names the client of an operation. It is asked only about a slow one. */
export type Sender = Pick<KvOperations, 'requester'>;

/** The status of a successful operation. */
export const STATUS_OK = 0;
/** Status of a get or delete of a key that does not exist. */
export const STATUS_NOT_FOUND = 1;

export const statusName = (status: number): string => STATUSES[status]!;

export const operationName = (kind: OperationKind): string => RULE_OF_KIND[kind]!.label;

const STATUSES: readonly string[] = (() => {
  const names = ['OK', 'NOT_FOUND'];
  for (const [name, row] of Object.entries(ERROR_TABLE)) names[row.number + 1] = name;
  return names;
})();

/** Indexed by kind: the first series of its label. A label has one series for each status. */
const FIRST_SERIES = Int32Array.from(
  RULE_OF_KIND,
  (rule) => OPERATION_LABELS.indexOf(rule?.label as OperationLabel) * STATUSES.length,
);

/** Status of an operation that failed. */
export const statusOfError = (code: ErrorCodeName): number => ERROR_TABLE[code].number + 1;

/**
 * Request counts and latencies for all transports. Also feeds the slow log.
 *
 * Counters start at 0, so that Prometheus sees the first error as an increase. Histograms have many series each and are
 * created on first use. The rows of a frame are tallied in an array and added to the counters once per frame.
 */
export class RequestMetrics {
  readonly #meter: Meter;
  readonly #slow: SlowOperations | undefined;
  readonly #slowSeconds: number;
  readonly #counters: Counter[] = [];
  readonly #durations: Histogram[] = [];
  readonly #tallies = new Float64Array(OPERATION_LABELS.length * STATUSES.length);
  /** The series with a non-zero tally, so that a flush visits only those. */
  readonly #tallied: number[] = [];

  constructor(meter: Meter, slow?: SlowOperations) {
    this.#meter = meter;
    this.#slow = slow;
    this.#slowSeconds = (slow?.slowMs ?? Number.POSITIVE_INFINITY) / 1000;
    for (let series = 0; series < this.#tallies.length; series++) {
      this.#counters[series] = meter.counter('kv_requests_total', labelsOf(series), {
        help: 'Completed operations, by operation and status.',
      });
    }
  }

  /**
   * Records one operation.
   * @param key for the slow log, if the operation has a single key
   */
  record(
    operation: OperationKind,
    status: number,
    seconds: number,
    trace?: OperationTrace,
    key?: Uint8Array,
    sender?: Sender,
  ): void {
    this.tally(operation, status, seconds, trace, key, sender);
    this.flush();
  }

  /** Records one operation; it is counted at the next {@link flush}. */
  tally(
    operation: OperationKind,
    status: number,
    seconds: number,
    trace?: OperationTrace,
    key?: Uint8Array,
    sender?: Sender,
  ): void {
    const series = FIRST_SERIES[operation]! + status;
    if (this.#tallies[series]!++ === 0) this.#tallied.push(series);
    (this.#durations[series] ?? this.#bind(series)).observe(seconds, trace?.exemplar);
    if (seconds >= this.#slowSeconds) this.#reportSlow(operation, status, seconds, trace, key, sender);
  }

  #reportSlow(
    kind: OperationKind,
    status: number,
    seconds: number,
    trace?: OperationTrace,
    key?: Uint8Array,
    sender?: Sender,
  ): void {
    const names = { operation: operationName(kind), status: statusName(status) };
    this.#slow!.add({ ...names, durationMs: seconds * 1000, key, trace, requester: sender?.requester });
  }

  /** Adds the tallies to the counters. */
  flush(): void {
    const tallied = this.#tallied;
    for (let i = 0; i < tallied.length; i++) {
      const series = tallied[i]!;
      this.#counters[series]!.inc(this.#tallies[series]!);
      this.#tallies[series] = 0;
    }
    tallied.length = 0;
  }

  #bind(series: number): Histogram {
    return (this.#durations[series] = this.#meter.histogram('kv_request_duration_seconds', labelsOf(series), {
      help: 'Time from the arrival of an operation to its response.',
    }));
  }
}

const labelsOf = (series: number) => ({
  operation: OPERATION_LABELS[Math.floor(series / STATUSES.length)]!,
  status: STATUSES[series % STATUSES.length]!,
});
