import type { ServerHttp2Session } from 'node:http2';
import type { Admission } from '../../core/admission/admission.js';

export const WINDOW_BYTES_MAX = 4 * 1024 * 1024;
/** The default of HTTP/2, which a client may use before it has heard from the node. */
export const WINDOW_BYTES_MIN = 65_535;

/** The flow control window of one connection's streams. */
export interface StreamWindow {
  /** Absent for an upgraded connection, whose carrier grants credit up to `bytes`. */
  readonly session?: ServerHttp2Session;
  bytes: number;
  /** Of requests, since the last sweep. */
  receivedBytes: number;
  /** False until the connection has presented a required token. */
  mayGrow: boolean;
}

/**
 * Sizes the flow control windows of a port's streams (docs/rules.md, 24).
 *
 * A stream that waits for admission still buffers what its window lets the client send. A long link needs megabytes,
 * but 200 such windows would fill a small node. So the connections that send much divide a fixed amount, and the others
 * keep the smallest window. A few connections all have the largest, and get no further SETTINGS frame.
 */
export class StreamWindows {
  readonly #admission: Admission;
  readonly #senders = new Set<StreamWindow>();
  #shareBytes = WINDOW_BYTES_MAX;

  constructor(admission: Admission) {
    this.#admission = admission;
  }

  /** The window of a connection that has not sent anything yet. */
  get initialBytes(): number {
    return this.#shareOf(this.#senders.size + 1) === WINDOW_BYTES_MAX ? WINDOW_BYTES_MAX : WINDOW_BYTES_MIN;
  }

  /** Call when a connection may have more than the smallest window. */
  admit(window: StreamWindow): void {
    window.mayGrow = true;
    if (this.initialBytes === WINDOW_BYTES_MAX) this.#share(window);
  }

  /** Call for each chunk of a request, and with 0 when a request begins to wait. */
  onUpload(window: StreamWindow, bytes: number): void {
    window.receivedBytes += bytes;
    if (window.mayGrow && (bytes === 0 || 2 * window.receivedBytes >= WINDOW_BYTES_MIN)) this.#share(window);
  }

  /** Call periodically. A connection that has become quiet leaves its share to the others. */
  sweep(window: StreamWindow): void {
    const isQuiet = 2 * window.receivedBytes < WINDOW_BYTES_MIN;
    if (isQuiet && this.#shareBytes < WINDOW_BYTES_MAX && this.#senders.delete(window))
      resize(window, WINDOW_BYTES_MIN);
    window.receivedBytes = 0;
  }

  close(window: StreamWindow): void {
    window.mayGrow = false;
    this.#senders.delete(window);
  }

  #share(window: StreamWindow): void {
    const bytes = this.#shareOf(this.#senders.add(window).size);
    if (bytes < this.#shareBytes) for (const each of this.#senders) if (each.bytes > bytes) resize(each, bytes);
    this.#shareBytes = bytes;
    // Node.js ends a connection with ten unacknowledged settings. A window can be halved only six times.
    if (window.bytes < bytes && (window.receivedBytes === 0 || !window.session?.pendingSettingsAck))
      resize(window, bytes);
  }

  #shareOf(senders: number): number {
    const { limits, budgets } = this.#admission;
    // One connection can have many waiting streams.
    const bytes = limits.windowBytes / Math.max(senders, budgets.requests.waiting.size);
    if (bytes >= WINDOW_BYTES_MAX) return WINDOW_BYTES_MAX;
    return bytes < 2 * (WINDOW_BYTES_MIN + 1) ? WINDOW_BYTES_MIN : 2 ** Math.floor(Math.log2(bytes));
  }
}

const resize = (window: StreamWindow, bytes: number): void => {
  if (window.bytes === bytes || window.session?.destroyed) return;
  window.bytes = bytes;
  window.session?.settings({ initialWindowSize: bytes });
};
