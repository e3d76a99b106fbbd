// kv_requests_total and kv_request_duration_seconds, for every way into the node. Counters are there from the start, at 0: Prometheus would not see
// the first error as a growth otherwise. Durations, of which each is many series, are bound at their first use. Counts of a frame's rows are
// tallied in an array and handed to the meter once a frame.
import type { Counter, Histogram, Meter } from 'nori-observe';
import { ERROR_TABLE, type ErrorCodeName, OPERATION_KIND } from 'norikv-protocol';
import type { SlowOperations } from '../../core/monitoring/slow-operations.js';
import type { OperationTrace } from '../../ports/trace.js';

/** What was asked for, as label `operation`, by the protocol's operation kinds. */
const OPERATIONS = Object.entries(OPERATION_KIND).reduce<string[]>((names, [name, kind]) => {
  names[kind] = name;
  return names;
}, []);

/** Status of an operation that was done. */
export const STATUS_OK = 0;
/** Status of a get or delete of a key that does not exist. */
export const STATUS_NOT_FOUND = 1;

/** What a status is called. */
export const statusName = (status: number): string => STATUSES[status]!;

/** What an operation is called, by its kind. */
export const operationName = (kind: number): string => OPERATIONS[kind]!;

const STATUSES: readonly string[] = (() => {
  const names = ['OK', 'NOT_FOUND'];
  for (const [name, row] of Object.entries(ERROR_TABLE)) names[row.number + 1] = name;
  return names;
})();

/** Status of an operation that failed. */
export const statusOfError = (code: ErrorCodeName): number => ERROR_TABLE[code].number + 1;

/** Counts and times operations, and hands on those that were slow. */
export class RequestMetrics {
  readonly #meter: Meter;
  readonly #slow: SlowOperations | undefined;
  readonly #slowSeconds: number;
  readonly #counters: Counter[] = [];
  readonly #durations: Histogram[] = [];
  readonly #tallies = new Float64Array(OPERATIONS.length * STATUSES.length);
  /** Series with a tally, so that a flush looks at no others. */
  readonly #tallied: number[] = [];

  constructor(meter: Meter, slow?: SlowOperations) {
    this.#meter = meter;
    this.#slow = slow;
    this.#slowSeconds = (slow?.slowMs ?? Number.POSITIVE_INFINITY) / 1000;
    for (const operation of Object.values(OPERATION_KIND)) {
      for (let status = 0; status < STATUSES.length; status++) {
        const series = operation * STATUSES.length + status;
        this.#counters[series] = meter.counter('kv_requests_total', labelsOf(series), {
          help: 'Operations answered, by kind and outcome.',
        });
      }
    }
  }

  /**
   * Records one operation.
   * @param operation one of `OPERATION_KIND`
   * @param trace if it is traced
   * @param key if it is about one
   */
  record(operation: number, status: number, seconds: number, trace?: OperationTrace, key?: Uint8Array): void {
    this.tally(operation, status, seconds, trace, key);
    this.flush();
  }

  /** Records one operation; it is counted at the next {@link flush}. */
  tally(operation: number, status: number, seconds: number, trace?: OperationTrace, key?: Uint8Array): void {
    const series = operation * STATUSES.length + status;
    if (this.#tallies[series]!++ === 0) this.#tallied.push(series);
    (this.#durations[series] ?? this.#bind(series)).observe(seconds, trace?.exemplar);
    if (seconds >= this.#slowSeconds) this.#tellSlow(operation, status, seconds, trace, key);
  }

  #tellSlow(kind: number, status: number, seconds: number, trace?: OperationTrace, key?: Uint8Array): void {
    const names = { operation: operationName(kind), status: statusName(status) };
    this.#slow!.add({ ...names, durationMs: seconds * 1000, key, trace });
  }

  /** Hands the tallies to the meter. */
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
      help: 'Time from the arrival of an operation to its answer.',
    }));
  }
}

const labelsOf = (series: number) => ({
  operation: OPERATIONS[Math.floor(series / STATUSES.length)]!,
  status: STATUSES[series % STATUSES.length]!,
});
