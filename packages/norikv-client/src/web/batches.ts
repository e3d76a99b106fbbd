import { OPERATION_KIND } from 'norikv-protocol';
import { NoriError } from '../common/errors.js';
import type { OperationOptions } from '../common/types.js';
import { toEntry, withKey } from '../common/values.js';
import type { Call, Origin, Rpc } from './call.js';
import type { CallContext } from './call-context.js';
import { type BatchRow, batchRequest, type Identity, responses } from './messages.js';
import { RequestLimiter } from './request-limiter.js';

/** So many operations of a streak are sent singly, so that a few never wait for each other. */
const SINGLES = 8;
const ROWS_MAX = 256;
/** For a larger operation, the cost of its own request does not matter. */
const ROW_BYTES_MAX = 4096;
const BATCH_BYTES_MAX = 256 * 1024;

export interface CallSettings<Result> {
  /** Default: that of the client's ordinary calls. */
  readonly context?: CallContext | undefined;
  readonly origin?: Origin;
  /** Receives the call synchronously, unless it is refused. */
  readonly onCall?: (call: Call<Result>) => void;
}

type CallStarter = <Result>(
  rpc: Rpc<Result>,
  options: OperationOptions,
  traceparent: string,
  settings?: CallSettings<Result>,
) => Promise<Result>;

interface Member {
  readonly row: BatchRow;
  /** The same operation as a request of its own. */
  readonly rpc: Rpc<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/** Consecutive reads or writes of one synchronous run, with the same options. */
interface Streak extends OperationOptions {
  readonly limiter: RequestLimiter;
  readonly traceparent: string;
  count: number;
  /** The batch that takes further operations. */
  open?: { readonly call: Call<void>; readonly members: Member[] };
}

/**
 * Sends the gets, puts and deletes that start together in `Kv.Batch` requests. A request costs far more than a small
 * operation, so `Promise.all` of a thousand puts would otherwise take a thousand times that.
 *
 * 1. The first operations of a streak get their own calls. Later ones join the call of a batch, which sends nothing
 *    before the synchronous run has ended.
 * 2. That call retries the whole request, until a node responds with a result for each row. If it fails, all rows do.
 * 3. A failed row continues as a call of its own, with the row's idempotency key and deadline. So it is retried and
 *    reported like any single operation, and delays no other row further.
 */
export class Batches {
  readonly #start: CallStarter;
  /** Of reads and of writes. */
  readonly #streaks: (Streak | undefined)[] = [];

  constructor(start: CallStarter) {
    this.#start = start;
  }

  send<Result>(row: BatchRow, rpc: Rpc<Result>, options: OperationOptions, traceparent: string): Promise<Result> {
    const bytes = row.key.length + row.value.length;
    const streak = this.#streakOf(row, options, traceparent);
    if (bytes > ROW_BYTES_MAX || ++streak.count <= SINGLES) return this.#start(rpc, options, traceparent);
    return new Promise((resolve, reject) => {
      const member = { row, rpc, resolve, reject } as Member;
      const { open } = streak;
      const fits = open && open.members.length < ROWS_MAX && open.call.bytes + bytes <= BATCH_BYTES_MAX;
      if (fits && open.call.addRow(bytes)) open.members.push(member);
      else this.#open(streak, [member]);
    });
  }

  #streakOf({ kind }: BatchRow, { timeoutMs, signal }: OperationOptions, traceparent: string): Streak {
    const at = Number(kind !== OPERATION_KIND.get);
    const limiter = RequestLimiter.shared();
    const last = this.#streaks[at];
    const isSame = last?.limiter === limiter && last.timeoutMs === timeoutMs && last.signal === signal;
    if (isSame && last.traceparent === traceparent) return last;
    // Do not keep the values and signals of a run that has ended.
    if (last === undefined) queueMicrotask(() => (this.#streaks[at] = undefined));
    return (this.#streaks[at] = { limiter, timeoutMs, signal, traceparent, count: 0 });
  }

  #open(streak: Streak, members: Member[]): void {
    const { key, value, kind } = members[0]!.row;
    let batch: Call<void>;
    const rows = (): BatchRow[] => members.map(({ row }) => row);
    const decode = (response: Uint8Array): void => {
      for (const { at, failure, isFound, value, version, expiresAtMs } of responses.batch(response, rows())) {
        const { row, rpc, resolve } = members[at]!;
        if (failure) resolve(this.#start(rpc, streak, streak.traceparent, { origin: { batch, at, failure } }));
        else if (row.kind === OPERATION_KIND.get) resolve(isFound ? toEntry(value, version, expiresAtMs) : undefined);
        else resolve(row.kind === OPERATION_KIND.delete ? { deleted: isFound, version } : { version });
      }
    };
    const request = (identity: Identity) => batchRequest(rows(), identity);
    const read = { encode: () => batchRequest(rows(), undefined) };
    const rpc: Rpc<void> = {
      method: 'Batch',
      key,
      value,
      request: kind === OPERATION_KIND.get ? read : request,
      decode,
    };
    const onCall = (call: Call<void>): void => {
      batch = call;
      streak.open = { call, members };
    };
    this.#start(rpc, streak, streak.traceparent, { onCall }).catch((error: unknown) => {
      for (const { row, reject } of members) reject(error instanceof NoriError ? withKey(error, [row.key]) : error);
    });
  }
}
