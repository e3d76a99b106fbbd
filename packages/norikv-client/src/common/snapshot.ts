// Opens, renews and closes snapshots.
import { LIMITS } from 'norikv-protocol';
import { SNAPSHOT_READS } from './call-options.js';
import { checkSignal, toTxnConsistency } from './checks.js';
import { cancelled } from './client-scope.js';
import { invalidArgument, type NoriError } from './errors.js';
import { type ScanPage, type ScanRange, type ScanSource, toBound } from './scan-pages.js';
import type { GetResult, OperationOptions } from './types.js';
import {
  EMPTY_TXN,
  entriesOf,
  type Found,
  ignore,
  openedView,
  readInParts,
  type ViewHost,
  ViewReader,
} from './view-reader.js';
import type { SnapshotOptions } from './view-types.js';
import { Wait } from './wait.js';

const RENEW_MS = LIMITS.snapshotIdleMsMax / 4;
/** A node keeps a renewed snapshot longest when it must make room. So a scan that is being consumed renews early. */
const FIRST_RENEW_MS = 1_000;
/** A scan whose consumer takes no entry for a day counts as abandoned, even if its iterator is still reachable. */
const IDLE_RENEWALS_MAX = 86_400_000 / RENEW_MS;
/** A snapshot that cannot be closed ends by itself, so nobody waits long for that. */
const CLOSE_TIMEOUT_MS = 1_000;

const hasPrefix = (key: Uint8Array | undefined, prefix: Uint8Array): boolean =>
  prefix.every((byte, at) => key?.[at] === byte);

/** The view of one snapshot, until it or its client is closed. */
export class SnapshotView {
  readonly #host: ViewHost;
  readonly #view: Uint8Array;
  /** The client refuses a read outside the prefix without a request. */
  readonly #prefix: Uint8Array;
  #leave: (() => void) | undefined;
  #error: NoriError | undefined;
  #closing: Promise<void> | undefined;

  /** An abort does not cancel the request, so that the snapshot can be closed when it arrives. */
  static async open(host: ViewHost, options: SnapshotOptions): Promise<SnapshotView> {
    const consistency = toTxnConsistency(options.consistency);
    const { prefix = '', timeoutMs, signal } = options;
    // The caller may reuse its bytes.
    const snapshotPrefix = new Uint8Array(toBound(host.rows.toBytes, 'prefix', prefix));
    const wait = new Wait(host.scope.clock);
    const leave = host.scope.join('snapshot', checkSignal(signal), (error) => wait.stop(error));
    const opening = host
      .send({ ...EMPTY_TXN, openView: 'snapshot', consistency, snapshotPrefix }, { timeoutMs })
      .then((response) => new SnapshotView(host, openedView(response), snapshotPrefix));
    try {
      return (await wait.for(opening)).closeWithClient();
    } catch (error) {
      opening.then((view) => view.close(), ignore);
      throw error;
    } finally {
      leave();
    }
  }

  constructor(host: ViewHost, view: Uint8Array, prefix: Uint8Array) {
    this.#host = host;
    this.#view = view;
    this.#prefix = prefix;
  }

  closeWithClient(): this {
    this.#leave = this.#host.scope.join('snapshot', undefined, (error) => void this.close(error));
    return this;
  }

  /** @throws NoriError `INVALID_ARGUMENT` unless the range's prefix, or both its bounds, have the snapshot's prefix */
  checkRange({ prefix, start, end }: ScanRange): void {
    const own = this.#prefix;
    if (hasPrefix(prefix, own) || (hasPrefix(start, own) && hasPrefix(end, own))) return;
    throw invalidArgument(
      "The range reaches outside the snapshot's prefix. Give the scan that prefix, or open a wider snapshot",
    );
  }

  get isClosed(): boolean {
    return this.#closing !== undefined;
  }

  /** @throws NoriError if it is closed */
  bytes(): Uint8Array {
    if (!this.isClosed) return this.#view;
    throw this.#error ?? invalidArgument('The snapshot is closed. Await its reads before you close it');
  }

  async read(keys: readonly Uint8Array[], options: OperationOptions): Promise<(GetResult | undefined)[]> {
    const view = this.bytes();
    if (!keys.every((key) => hasPrefix(key, this.#prefix))) {
      throw invalidArgument(
        "A key is outside the snapshot's prefix. To read it, open a snapshot with a shorter prefix, or none",
      );
    }
    const fields = { ...EMPTY_TXN, view, getMany: 'keep' } as const;
    return entriesOf(await readInParts(keys, (reads) => this.#host.send({ ...fields, reads }, options)));
  }

  /** Keeps the snapshot from ending as idle. A failure is ignored, because the next read reports a lost snapshot. */
  renew(): void {
    this.#send({}, RENEW_MS).catch(ignore);
  }

  /** @param error what later reads throw */
  close(error?: NoriError): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    this.#error = error;
    this.#leave?.();
    const sent = this.#send({ closeView: true }, CLOSE_TIMEOUT_MS);
    this.#closing = this.#host.scope.finishBeforeClose(sent.then(ignore, ignore));
    return this.#closing;
  }

  /** The prefix is sent only to route the request to the node that holds the snapshot. */
  #send(fields: { readonly closeView?: true }, timeoutMs: number): Promise<unknown> {
    return this.#host.send({ ...EMPTY_TXN, ...fields, view: this.#view, snapshotPrefix: this.#prefix }, { timeoutMs });
  }
}

/** The pages of one scan in a snapshot. It renews the snapshot while a slow consumer works through a page. */
export class SnapshotPages implements ScanSource {
  readonly #host: ViewHost;
  readonly #range: ScanRange;
  readonly #timeoutMs: () => number | undefined;
  readonly #view: SnapshotView;
  readonly #onAbort: () => void;
  #signal: AbortSignal | undefined;
  /** The source of the latest page. */
  #pages: ScanSource | undefined;
  #unsubscribe: (() => void) | undefined;
  #stopTimer: (() => void) | undefined;
  #idleRenewals = 0;
  #entryCount = 0;

  /**
   * @param timeoutMs returns the timeout of the next page
   * @param onAbort is called when the signal is aborted
   */
  constructor(
    host: ViewHost,
    range: ScanRange,
    timeoutMs: () => number | undefined,
    view: SnapshotView,
    onAbort: () => void = ignore,
  ) {
    this.#host = host;
    this.#range = range;
    this.#timeoutMs = timeoutMs;
    this.#view = view;
    this.#onAbort = onAbort;
  }

  async page(token: Uint8Array, limit: number): Promise<ScanPage> {
    if (this.#signal?.aborted) throw cancelled('scan', this.#signal.reason);
    const view = this.#view.bytes();
    if (this.#pages === undefined) this.#start();
    this.#pages = this.#host.scanSource({ ...this.#range, view }, this.#timeoutMs());
    return this.#pages.page(token, limit);
  }

  #start(): void {
    this.#view.checkRange(this.#range);
    this.#unsubscribe = this.#host.scope.join('scan', this.#signal, ({ code, cause }) => {
      // A closing client fails the page in flight itself.
      if (code !== 'CANCELLED') return this.#stopTimer?.();
      this.stop(cause);
      this.#onAbort();
    });
    const renewIfConsumed = (): void => {
      if (this.#entryCount > 1 && !this.#view.isClosed) this.#view.renew();
      this.#renewLater(RENEW_MS - FIRST_RENEW_MS);
    };
    this.#stopTimer = this.#host.scope.clock.after(FIRST_RENEW_MS, renewIfConsumed, { unref: true });
  }

  onEntry(): void {
    this.#entryCount++;
    this.#idleRenewals = 0;
  }

  stop(reason: unknown): void {
    this.#stopTimer?.();
    this.#unsubscribe?.();
    this.#pages?.stop(reason);
  }

  stopWith(signal: AbortSignal): () => void {
    this.#signal = signal;
    return ignore;
  }

  #renewLater(delayMs = RENEW_MS): void {
    const renew = (): void => {
      if (this.#view.isClosed || ++this.#idleRenewals > IDLE_RENEWALS_MAX) {
        this.#unsubscribe?.();
        return;
      }
      this.#view.renew();
      this.#renewLater();
    };
    this.#stopTimer = this.#host.scope.clock.after(delayMs, renew, { unref: true });
  }
}

/** What `snapshot` resolves to. */
export class SnapshotReader extends ViewReader {
  readonly #host: ViewHost;
  readonly #view: SnapshotView;

  constructor(host: ViewHost, view: SnapshotView) {
    super(host, SNAPSHOT_READS);
    this.#host = host;
    this.#view = view;
  }

  protected read(keys: readonly Uint8Array[], options: OperationOptions): Promise<Found[]> {
    return this.#view.read(keys, options);
  }

  protected source(range: ScanRange, { timeoutMs }: OperationOptions): ScanSource {
    return new SnapshotPages(this.#host, range, () => timeoutMs, this.#view);
  }

  close(): Promise<void> {
    return this.#view.close();
  }

  /** The fallback is the symbol that compilers use for `await using` where the runtime has none. */
  [Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')](): Promise<void> {
    return this.close();
  }
}
