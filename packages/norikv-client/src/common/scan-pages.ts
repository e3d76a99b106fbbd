// Converts scan options to a request, and counts the keys of its pages. Each client supplies its own way to fetch one.
import { LIMITS, type ScanRequestFields, type ScanResponsePage } from 'norikv-protocol';
import { checkFlag, toConsistency, toMaxStaleness } from './checks.js';
import { invalidArgument } from './errors.js';
import { binaryText } from './key-order.js';
import type { AnyFormat, Bytes, KeyScanOptions, ScanEntry } from './types.js';

const NO_BYTES = new Uint8Array(0);
/** The token of the first page. */
export const FIRST_PAGE: Uint8Array = NO_BYTES;

type ToBytes = (name: string, bytes: Bytes) => Uint8Array;

export type ScanRange = ScanRequestFields;

/** One decoded page. */
export interface ScanPage extends ScanResponsePage {
  /**
   * Each key and value has its own buffer: a view would retain the page for as long as the caller keeps one entry.
   * `expiresAtMs` is as in the protocol: 0 means never, and absent means not reported.
   */
  readonly entries: readonly ScanEntry[];
  /** The scan has started again, so the counts of earlier pages are void. Those pages had no entries. */
  readonly isRestart?: boolean;
}

/** Fetches the pages of one scan. */
export interface ScanSource {
  /** Forbids prefetching. */
  readonly isOnDemand?: boolean;
  /** Called before the consumer gets an entry. It may throw. */
  onEntry?(): void;
  /**
   * Fetches the page that follows `token`.
   * @param limitIsTotal the caller wants no more than `limit` further entries in all
   */
  page(token: Uint8Array, limit: number, limitIsTotal?: boolean): Promise<ScanPage>;
  /** Cancels the page in flight, and frees what the scan holds. */
  stop(reason: unknown): void;
  /** Calls {@link stop} when `signal` is aborted. Returns a function that unsubscribes. */
  stopWith(signal: AbortSignal): () => void;
}

/** Converts a prefix or bound, which has the same size limit as a key. */
export const toBound = (toBytes: ToBytes, name: string, bound: Bytes): Uint8Array => {
  const bytes = toBytes(name, bound);
  if (bytes.length <= LIMITS.keyBytesMax) return bytes;
  throw invalidArgument(`${name} has ${bytes.length} bytes; the limit is ${LIMITS.keyBytesMax}`);
};

/** @throws NoriError `INVALID_ARGUMENT` */
export const scanRange = (options: AnyFormat<KeyScanOptions>, toBytes: ToBytes): ScanRange => {
  const [prefix = NO_BYTES, gte, gt, lte, lt] = (['prefix', 'gte', 'gt', 'lte', 'lt'] as const).map((name) =>
    options[name] === undefined ? undefined : toBound(toBytes, name, options[name]),
  );
  // Of two bounds the narrower applies, so that a scan of a key format's range can continue after a key.
  const startExclusive = gt !== undefined && (gte === undefined || binaryText(gt) >= binaryText(gte));
  const endInclusive = lte !== undefined && (lt === undefined || binaryText(lte) < binaryText(lt));
  return {
    prefix,
    start: startExclusive ? gt : gte,
    end: endInclusive ? lte : lt,
    startExclusive,
    endInclusive,
    reverse: checkFlag('reverse', options.reverse),
    consistency: toConsistency(options.consistency),
    maxStalenessMs: toMaxStaleness(options),
    withExpiry: checkFlag('withExpiry', options.withExpiry),
    keysOnly: checkFlag('keysOnly', options.keysOnly),
    countOnly: false,
  };
};

/** Passes each response of a count or a page to `take`, and returns the last. */
export const readToEnd = async (
  source: ScanSource,
  limit: number,
  signal: AbortSignal | undefined,
  take: (page: ScanPage) => void,
): Promise<ScanPage> => {
  const unsubscribe = signal && source.stopWith(signal);
  try {
    for (let token = FIRST_PAGE; ;) {
      const page = await source.page(token, limit);
      take(page);
      token = page.nextToken;
      if (token.length === 0) return page;
    }
  } finally {
    unsubscribe?.();
    source.stop(undefined);
  }
};
