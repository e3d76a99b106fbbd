// Validates scan options and iterates over pages, prefetching the next page while the caller consumes the current one.
// Each client supplies its own way to fetch a page.
import { LIMITS } from 'norikv-protocol';
import { checkInteger, checkSignal, toConsistency, toMaxStaleness } from './checks.js';
import { errorText, invalidArgument, NoriError } from './errors.js';
import type { Bytes, ScanEntry, ScanOptions } from './types.js';

const NO_BYTES = new Uint8Array(0);

type ToBytes = (name: string, bytes: Bytes) => Uint8Array;

/** The fields of a `ScanRequest` that all pages share. */
export interface ScanRange {
  readonly prefix: Uint8Array;
  /** Absent if unbounded. */
  readonly start?: Uint8Array;
  readonly startExclusive: boolean;
  /** Absent if unbounded. */
  readonly end?: Uint8Array;
  readonly endInclusive: boolean;
  readonly reverse: boolean;
  readonly withExpiry: boolean;
  /** The protocol's `Consistency` value. */
  readonly consistency: number;
  readonly maxStalenessMs: number;
}

/** One decoded page. */
export interface ScanPage {
  /**
   * Each key and value has its own buffer: a view would retain the page for as long as the caller keeps one entry.
   * `expiresAtMs` is as in the protocol: 0 means never, and absent means not reported.
   */
  readonly entries: readonly ScanEntry[];
  /** Empty on the last page. */
  readonly nextToken: Uint8Array;
}

/** Fetches the pages of one scan. */
export interface ScanSource {
  /** Fetches the page that follows `token`. */
  page(token: Uint8Array, limit: number): Promise<ScanPage>;
  /** Cancels the page in flight. */
  stop(reason: unknown): void;
  /** Calls {@link stop} when `signal` is aborted. Returns a function that unsubscribes. */
  stopWith(signal: AbortSignal): () => void;
}

/** Converts a prefix or bound, which has the same size limit as a key. */
const toBound = (toBytes: ToBytes, name: string, bound: Bytes): Uint8Array => {
  const bytes = toBytes(name, bound);
  if (bytes.length <= LIMITS.keyBytesMax) return bytes;
  throw invalidArgument(`${name} has ${bytes.length} bytes; the limit is ${LIMITS.keyBytesMax}`);
};

/** @throws NoriError `INVALID_ARGUMENT` */
export const scanRange = (options: ScanOptions, toBytes: ToBytes): ScanRange => {
  const { prefix, gte, gt, lte, lt, reverse, withExpiry } = options;
  if (gte !== undefined && gt !== undefined) throw invalidArgument('gte and gt are mutually exclusive');
  if (lte !== undefined && lt !== undefined) throw invalidArgument('lte and lt are mutually exclusive');
  if (reverse !== undefined && typeof reverse !== 'boolean') throw invalidArgument('reverse must be true or false');
  if (withExpiry !== undefined && typeof withExpiry !== 'boolean') {
    throw invalidArgument('withExpiry must be true or false');
  }
  const start = gte === undefined ? gt : gte;
  const end = lte === undefined ? lt : lte;
  return {
    prefix: prefix === undefined ? NO_BYTES : toBound(toBytes, 'prefix', prefix),
    ...(start === undefined ? {} : { start: toBound(toBytes, gt === undefined ? 'gte' : 'gt', start) }),
    ...(end === undefined ? {} : { end: toBound(toBytes, lt === undefined ? 'lte' : 'lt', end) }),
    startExclusive: gt !== undefined,
    endInclusive: lte !== undefined,
    reverse: reverse ?? false,
    withExpiry: withExpiry ?? false,
    consistency: toConsistency(options.consistency),
    maxStalenessMs: toMaxStaleness(options),
  };
};

/** Starts a scan. Invalid options throw immediately; the first `next()` fetches the first page. */
export const runScan = (source: ScanSource, options: ScanOptions): AsyncGenerator<ScanEntry, void, undefined> => {
  const { limit } = options;
  const total = limit === undefined ? Number.POSITIVE_INFINITY : checkInteger('limit', limit, 0, LIMITS.integerMax);
  return run(source, total, options.withExpiry === true, checkSignal(options.signal));
};

/** An older node ignores the request for expiry, and its entries must not pass for keys that never expire. */
const checkExpiry = (entry: ScanEntry): ScanEntry => {
  const { key, value, version, expiresAtMs } = entry;
  if (expiresAtMs !== undefined) return expiresAtMs === 0 ? { key, value, version } : entry;
  throw new NoriError('UNIMPLEMENTED', 'A node is too old to report when keys expire. Upgrade all nodes');
};

async function* run(
  source: ScanSource,
  total: number,
  withExpiry: boolean,
  signal: AbortSignal | undefined,
): AsyncGenerator<ScanEntry, void, undefined> {
  const unsubscribe = signal === undefined ? undefined : source.stopWith(signal);
  try {
    let left = total;
    let next: Promise<ScanPage> | undefined;
    if (left > 0) next = source.page(NO_BYTES, Math.min(left, LIMITS.scanLimitDefault));
    while (next !== undefined) {
      const page: ScanPage = await next;
      left -= page.entries.length;
      next = undefined;
      if (page.nextToken.length > 0 && left > 0) {
        next = source.page(page.nextToken, Math.min(left, LIMITS.scanLimitDefault));
        // Avoid an unhandled rejection if the caller stops before it needs this page.
        next.catch(() => {});
      }
      for (const entry of page.entries) {
        if (signal?.aborted) throw new NoriError('CANCELLED', 'The scan was cancelled', {}, { cause: signal.reason });
        yield withExpiry ? checkExpiry(entry) : entry;
      }
    }
  } catch (error) {
    if (error instanceof NoriError) throw error;
    throw new NoriError('INTERNAL', `The scan failed: ${errorText(error)}`, {}, { cause: error });
  } finally {
    unsubscribe?.();
    source.stop(undefined);
  }
}
