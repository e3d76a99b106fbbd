import { detailsOf, NoriError } from './errors.js';
import { isUnresponsive, Restarts } from './restarts.js';
import { FIRST_PAGE, type ScanPage, type ScanRange, type ScanSource } from './scan-pages.js';
import { SnapshotPages, SnapshotView } from './snapshot.js';
import { ignore, type ViewHost } from './view-reader.js';

/**
 * The pages of a client's scan or count, all read at one instant.
 *
 * Most scans fit in one page, and must not pay for a snapshot. So the first page opens one, and the node returns its
 * view only if a further page is needed. The scan then renews the snapshot, and closes it at its end.
 *
 * If the snapshot is lost before any entry was returned, the scan starts again. Afterwards it fails, because the
 * remaining entries would be from another instant.
 */
export class InstantPages implements ScanSource {
  readonly #host: ViewHost;
  readonly #range: ScanRange;
  readonly #timeoutMs: number;
  readonly #restarts = new Restarts();
  #signal: AbortSignal | undefined;
  #view: SnapshotView | undefined;
  /** The source of the latest request. */
  #pages: ScanSource | undefined;
  /** The consumer takes all entries of a page before it sees the error of the next one. */
  #lastKey: Uint8Array | undefined;
  #isStopped = false;

  constructor(host: ViewHost, range: ScanRange, timeoutMs: number = host.scope.timeoutMs) {
    this.#host = host;
    this.#range = range;
    this.#timeoutMs = timeoutMs;
  }

  async page(token: Uint8Array, limit: number, limitIsTotal = false): Promise<ScanPage> {
    for (let isRestart = false; ; isRestart = true) {
      const view = this.#view;
      try {
        const page = await (view ? this.#pages!.page(token, limit) : this.#open(limit, limitIsTotal));
        const last = page.entries.at(-1);
        // The consumer may take long for the last page, and no longer needs the nodes.
        if (page.nextToken.length === 0 || (limitIsTotal && page.entries.length >= limit)) this.#close();
        else if (this.#view === undefined) throw new NoriError('INTERNAL', 'The node has opened no snapshot');
        else if (last !== undefined) this.#lastKey = new Uint8Array(last.key);
        return isRestart ? { ...page, isRestart } : page;
      } catch (cause) {
        const error = cause as NoriError;
        // Once entries were delivered, the caller may ask for the page again. It stops this source in the end.
        if (this.#lastKey === undefined || this.#isStopped) this.#close();
        if (this.#isStopped) throw error;
        if (this.#lastKey === undefined && this.#restarts.allows(error, view !== undefined)) continue;
        throw error.code === 'COMPACTED' || (view && isUnresponsive(error)) ? this.#lost(error) : error;
      }
    }
  }

  async #open(limit: number, limitIsTotal: boolean): Promise<ScanPage> {
    const range = this.#range;
    const first = this.#host.scanSource({ ...range, openSnapshot: true, limitIsTotal }, this.#timeoutMs);
    this.#pages = first;
    const unsubscribe = this.#signal && first.stopWith(this.#signal);
    const page = await first.page(FIRST_PAGE, limit).finally(unsubscribe);
    if (page.view === undefined) return page;
    const view = new SnapshotView(this.#host, page.view, range.prefix).closeWithClient();
    this.#view = view;
    if (this.#isStopped) throw new NoriError('CANCELLED', 'The scan was cancelled');
    const timeoutMs = (): number =>
      this.#lastKey === undefined ? this.#restarts.timeoutMs(this.#timeoutMs) : this.#timeoutMs;
    const pages = new SnapshotPages(this.#host, range, timeoutMs, view, () => void view.close());
    if (this.#signal !== undefined) pages.stopWith(this.#signal);
    this.#pages = pages;
    return page;
  }

  #lost(cause: NoriError): NoriError {
    const lastKey = this.#lastKey;
    const problem = cause.code === 'COMPACTED' ? 'lost its snapshot' : 'cannot reach its snapshot';
    const what = lastKey
      ? `The scan ${problem}. Scan again, or read current data after details.lastKey`
      : `The ${this.#range.countOnly ? 'count' : 'scan'} ${problem}, also after starting again. Read current data`;
    const message = `${what} with snapshot: false. Cause: ${cause.message}`;
    return new NoriError(cause.code, message, { ...detailsOf(cause), lastKey }, { cause });
  }

  #close(reason?: unknown): void {
    const view = this.#view;
    this.#view = undefined;
    if (view === undefined) return;
    this.#pages?.stop(reason);
    void view.close();
  }

  onEntry(): void {
    this.#pages?.onEntry?.();
  }

  stop(reason: unknown): void {
    this.#isStopped = true;
    if (this.#view === undefined) this.#pages?.stop(reason);
    else this.#close(reason);
  }

  stopWith(signal: AbortSignal): () => void {
    this.#signal = signal;
    return ignore;
  }
}
