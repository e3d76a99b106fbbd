import {
  type KeyRangeFields,
  LIMITS,
  type TxnCheckFields,
  type TxnFields,
  type TxnReadFields,
  type TxnResultFields,
} from 'norikv-protocol';
import { invalidArgument, NoriError } from './errors.js';
import type { IncrementResult } from './increment-result.js';
import { binaryText } from './key-order.js';
import type { ScanPage, ScanRange, ScanSource } from './scan-pages.js';
import { incremented, TransactBuffer } from './transact-buffer.js';
import { overlaidPages } from './transact-overlay.js';
import { outOfRange } from './transactions.js';
import type { OperationOptions, Version } from './types.js';
import { invalidKey, keyDetail } from './values.js';
import { EMPTY_TXN, ignore, openedView, readInParts, type ViewHost } from './view-reader.js';

type Read = TxnReadFields | undefined;
type Entry = { readonly value: Uint8Array; readonly version: Version | undefined } | undefined;
type Rejection = Extract<TxnResultFields, { ok: false }>;

/** The gets that the function starts together. They share a request. */
interface Batch {
  readonly keys: Uint8Array[];
  readonly found: Promise<Read[]>;
}

/** What a run tells the node that opens its view, so that the node can queue it behind conflicting transactions. */
export type QueueHints = Pick<TxnFields, 'run' | 'contended' | 'hasWritten'>;

const ALL_KEYS = new Uint8Array(0);

/** The bytes that name a range's contention queue on the nodes. */
const hintOf = ({ prefix, start }: ScanRange): Uint8Array => (prefix.length > 0 ? prefix : (start ?? ALL_KEYS));

const onlyKeyOf = ({ start, end }: ScanRange): Uint8Array | undefined =>
  start?.length && end && binaryText(start) === binaryText(end) ? start : undefined;

/** @param hint the key, or the prefix or lower bound of the range */
const conflictOn = (subject: 'key' | 'range', hint: Uint8Array, why: string): NoriError =>
  new NoriError(
    'CONFLICT',
    `Conflict on a ${subject} that the function has read: ${why}`,
    hint.length > 0 ? keyDetail(hint) : {},
  );

const refuseUnawaited = (): never => {
  throw invalidArgument('The promise of a read of tx was used as its result. Add await');
};

/** A getter under this key detects a spread, which reads an object's symbols. Other enumerations skip them. */
const SPREAD = Symbol('await');

/** Makes the promise of a read throw if it is compared, converted or spread, which would commit a wrong value. */
const UNAWAITED_GUARDS: PropertyDescriptorMap = {
  [Symbol.toPrimitive]: { value: refuseUnawaited },
  [SPREAD]: { enumerable: true, get: refuseUnawaited },
};

/**
 * One run of a `transact` function: its view, what it has read, and what it will write.
 *
 * Invariants:
 *
 * - The first request opens the view, and all other reads wait for it. The nodes fail a read of anything that has
 *   changed since, so the function sees one state.
 * - A read becomes a condition of the commit before the function sees its result.
 * - A run with a failed request never commits, even if the function has caught the error.
 * - After the function has returned, the reads that it has started may finish, but a write fails the run.
 */
export class TransactRun {
  readonly buffer = new TransactBuffer();
  /** One promise for each read whose result the function has not received yet. They never reject. */
  readonly pending = new Set<Promise<unknown>>();
  /** Why the run cannot commit. After `CONFLICT`, another run may. */
  failure: NoriError | undefined;
  /** The key or range of a `CONFLICT`. */
  contended: Uint8Array | undefined;
  hasReturned = false;
  /** The function has returned, and its reads have finished. */
  hasEnded = false;
  /** Set by the first increment. */
  incrementResult: IncrementResult | undefined;
  /** After the commit: one result for each write. */
  results: readonly { readonly version: Version }[] = [];
  readonly #host: ViewHost;
  readonly #limits: () => OperationOptions;
  readonly #queueHints: QueueHints;
  readonly #reads = new Map<string, Promise<Read>>();
  readonly #readChecks = new Map<string, TxnCheckFields>();
  readonly #ranges: { readonly covered: KeyRangeFields; readonly range: ScanRange }[] = [];
  #batch: Batch | undefined;
  #opening: Promise<unknown> | undefined;
  #view: Uint8Array | undefined;

  /** @param limits returns the time left and the signal for a request */
  constructor(host: ViewHost, limits: () => OperationOptions, queueHints: QueueHints) {
    this.#host = host;
    this.#limits = limits;
    this.#queueHints = queueHints;
  }

  /** Throws if `tx` is used too late. A commit that is not sent yet then fails too. */
  checkUsable(use: 'read' | 'write' = 'read'): void {
    if (use === 'write' ? this.hasReturned : this.hasEnded) {
      const error = invalidArgument(
        'tx was used after its transaction ended, so this call had no effect. The other writes may have been ' +
          'committed, unless transact fails too. Await all uses of tx inside the function',
      );
      this.failure ??= error;
      throw error;
    }
    if (this.failure !== undefined) throw this.failure;
  }

  /** Wraps a read for the function. Its conflict must not become an unhandled rejection while another is awaited. */
  track<Result>(read: Promise<Result>): Promise<Result> {
    const remove = (): boolean => this.pending.delete(ended);
    const ended: Promise<unknown> = read.then(remove, remove);
    this.pending.add(ended);
    return Object.defineProperties(read, UNAWAITED_GUARDS);
  }

  /** Returns copies, because the function may modify them. */
  async get(key: Uint8Array): Promise<Entry> {
    const id = binaryText(key);
    const write = this.buffer.writes.get(id);
    if (write?.kind === 'delete') return undefined;
    if (write?.kind === 'put') return { value: new Uint8Array(write.value), version: undefined };
    if (write?.kind === 'increment' && !this.#reads.has(id)) {
      throw invalidKey('The transaction has incremented this key. Read first, and then increment', key);
    }
    if (!this.#reads.has(id)) this.#reads.set(id, this.#enqueue(key, id));
    const read = await this.#reads.get(id);
    if (write?.kind === 'increment') {
      // The commit reports the bounds, because only it knows when the counter expires.
      const value = incremented(read?.value, { ...write, min: undefined, max: undefined });
      if (value instanceof NoriError) throw value;
      return { value, version: undefined };
    }
    return read && { value: new Uint8Array(read.value), version: { ...read.version } };
  }

  /** Starts a scan, which sees the writes so far. Returns the function that fetches its pages. */
  scan(range: ScanRange): ScanSource['page'] {
    this.checkUsable();
    return overlaidPages(range, this.buffer.writes, this.#host.scope.clock.wallNow(), (...args) => this.#page(...args));
  }

  async #page(range: ScanRange, token: Uint8Array, limit: number): Promise<ScanPage> {
    try {
      // Gets of the same tick open the view without a request of its own.
      await this.#batch?.found.catch(ignore);
      await (this.#opening ??= this.#open(range));
      if (this.failure !== undefined) throw this.failure;
      const source = this.#host.scanSource({ ...range, view: this.#view }, this.#limits().timeoutMs);
      const page = await source.page(token, limit);
      if (page.covered === undefined) throw new NoriError('INTERNAL', 'A node did not report the range of a page');
      this.#ranges.push({ covered: page.covered, range });
      return page;
    } catch (error) {
      throw this.#fail(error as NoriError, hintOf(range), 'range');
    }
  }

  /** Opens the view for a scan. For a range of one key it gets that key, so that the node asks only one leader. */
  #open(range: ScanRange): Promise<unknown> {
    const key = onlyKeyOf(range);
    const hint = hintOf(range);
    return key ? this.#send([key]) : this.#send([], hint.length > 0 ? hint : undefined);
  }

  /** Resolves to undefined if the run has taken effect, and otherwise to the error. */
  async commit(): Promise<NoriError | undefined> {
    const { checks, writes, rejection } = this.buffer;
    const checkCount = this.#readChecks.size + checks.length;
    if (checkCount + this.#ranges.length + writes.size > LIMITS.txnOperationsMax) {
      throw invalidArgument(
        `The transaction has ${checkCount} keys read or checked, ${this.#ranges.length} pages scanned and ` +
          `${writes.size} writes; the limit is ${LIMITS.txnOperationsMax} in all, so nothing was written`,
      );
    }
    if (rejection === undefined) return await this.#submit([...writes.values()]);
    const error = checkCount > 0 ? await this.#submit([]) : undefined;
    return error ?? new NoriError(rejection.code, `${rejection.message}, so nothing was written`, rejection.details);
  }

  async #submit(writes: TxnFields['writes']): Promise<NoriError | undefined> {
    // The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
    const checks = [...this.#readChecks.values(), ...this.buffer.checks];
    const fields = {
      checks,
      reads: [],
      writes,
      unchanged: this.#ranges.map(({ covered }) => covered),
      view: this.#view,
    };
    try {
      const response = await this.#host.send(fields, this.#limits());
      if (!response.ok) return this.#explain(response, fields);
      this.results = response.writes;
      return undefined;
    } catch (error) {
      return error as NoriError;
    }
  }

  #explain({ reason, index, current, expiresAtMs }: Rejection, { checks, writes }: TxnFields): NoriError {
    if (reason === 'changed') {
      const why = `The range or a leader has changed, or the run exceeded its limit of ${LIMITS.txnViewMsMax / 1000} s`;
      const { range } = this.#ranges[index]!;
      this.contended = hintOf(range);
      return conflictOn('range', this.contended, why);
    }
    const { key, kind } = (reason === 'check' ? checks : writes)[index]!;
    const isOutdated = reason === 'check' && index < checks.length - this.buffer.checks.length;
    if (isOutdated) {
      this.contended = key;
      return conflictOn('key', key, 'Another write has changed it');
    }
    if (reason === 'bounds') {
      const message = 'The increment would leave its bounds, so nothing was written';
      return outOfRange(message, key, current, expiresAtMs, this.#host.scope.clock);
    }
    const what = reason === 'check' ? 'A check does not hold' : 'The touched key does not exist';
    const code = kind === 'absent' ? 'ALREADY_EXISTS' : 'VERSION_MISMATCH';
    return new NoriError(code, `${what}, so nothing was written`, {
      ...keyDetail(key),
      ...(current && { current }),
    });
  }

  async #enqueue(key: Uint8Array, id: string): Promise<Read> {
    if (this.#batch === undefined) {
      const keys: Uint8Array[] = [];
      this.#batch = { keys, found: this.#fetch(keys) };
    }
    const at = this.#batch.keys.push(key) - 1;
    const read = (await this.#batch.found)[at];
    this.#readChecks.set(id, read ? { kind: 'version', key, version: read.version } : { kind: 'absent', key });
    return read;
  }

  async #fetch(keys: readonly Uint8Array[]): Promise<Read[]> {
    try {
      // More keys arrive during these waits. A scan may start to open the view during the first.
      await undefined;
      if (this.#opening !== undefined) await this.#opening;
      this.#batch = undefined;
      const found = readInParts(keys, (part) => this.#send(part));
      this.#opening ??= found;
      return await found;
    } catch (error) {
      throw this.#fail(error as NoriError, keys[0]!, 'key');
    }
  }

  async #send(reads: readonly Uint8Array[], scanPrefix?: Uint8Array): Promise<TxnResultFields> {
    if (this.failure !== undefined) throw this.failure;
    const view = this.#view;
    const get: TxnFields = { ...EMPTY_TXN, reads, getMany: reads.length > 1 ? 'keep' : undefined };
    const fields: TxnFields = view
      ? { ...get, view }
      : { ...get, openView: 'transaction', scanPrefix, ...this.#queueHints };
    const response = await this.#host.send(fields, this.#limits());
    this.#view ??= openedView(response);
    return response;
  }

  #fail(error: NoriError, hint: Uint8Array, subject: 'key' | 'range'): NoriError {
    this.contended ??= hint;
    this.failure ??= error.code === 'CONFLICT' ? conflictOn(subject, hint, error.message) : error;
    return this.failure;
  }
}
