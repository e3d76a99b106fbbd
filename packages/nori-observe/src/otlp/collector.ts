import { gzipSync } from 'node:zlib';
import { clearTimeout, setTimeout } from '../time.js';

/** How to reach a collector. */
export interface CollectorOptions {
  /** Full URL, including the signal's path: `/v1/metrics`, `/v1/traces` or `/v1/logs`. */
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Compress requests with gzip. Default: false. */
  readonly compress?: boolean;
  /** Request timeout. Default: 10,000. */
  readonly timeoutMs?: number;
  /** Resource attributes. Include `service.name`. */
  readonly resource?: Readonly<Record<string, string>>;
  /** Called for the first failed export, and not again until an export has succeeded. */
  readonly onFailure?: (error: Error) => void;
}

/** Outcome of an export. `unavailable` is retryable and `rejected` is not. */
export type ExportResult = 'accepted' | 'rejected' | 'unavailable';

/** The HTTP statuses that OTLP defines as retryable. */
const RETRYABLE_STATUSES = [429, 502, 503, 504];

/** An OTLP/HTTP client for one signal. */
export class Collector {
  readonly #options: CollectorOptions;
  readonly #what: string;
  #hasFailed = false;

  /** @param what capitalized name of the signal, for error messages */
  constructor(options: CollectorOptions, what: string) {
    this.#options = options;
    this.#what = what;
  }

  /** Never rejects. */
  async send(encoded: Uint8Array): Promise<ExportResult> {
    const { url, headers, compress = false, timeoutMs = 10_000, onFailure } = this.#options;
    let failed: ExportResult = 'unavailable';
    try {
      const response = await fetch(url, {
        method: 'POST',
        headers: {
          ...headers,
          'content-type': 'application/x-protobuf',
          ...(compress && { 'content-encoding': 'gzip' }),
        },
        body: compress ? gzipSync(encoded) : encoded.slice(),
        signal: AbortSignal.timeout(timeoutMs),
      });
      await response.arrayBuffer();
      if (!response.ok && !RETRYABLE_STATUSES.includes(response.status)) failed = 'rejected';
      if (!response.ok) throw new Error(`HTTP ${response.status} ${response.statusText}`.trim());
      this.#hasFailed = false;
      return 'accepted';
    } catch (error) {
      const isFirst = !this.#hasFailed;
      this.#hasFailed = true;
      if (isFirst)
        onFailure?.(new Error(`${this.#what} cannot be sent to ${url}: ${reasonOf(error)}`, { cause: error }));
      return failed;
    }
  }
}

/** Waits for an export for at most `withinMs`, so that an unresponsive collector cannot block shutdown. */
export const waitFor = async (sending: Promise<unknown>, withinMs: number | undefined): Promise<void> => {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<void>((resolve) => {
    if (withinMs !== undefined) timer = setTimeout(resolve, withinMs);
  });
  await Promise.race([sending, late]);
  clearTimeout(timer);
};

/** `fetch` reports only "fetch failed" and puts the reason in `cause`. */
const reasonOf = (error: unknown): string => {
  const { cause, message } = error as Error;
  return cause instanceof Error && cause.message !== '' ? cause.message : message;
};
