// Iterates over the entries of a scan, prefetching the next page while the caller consumes the current one.
import type { Clock } from './client-scope.js';
import { errorText, NoriError } from './errors.js';
import { EventLoopTurns } from './event-loop-turns.js';
import { isUnresponsive } from './restarts.js';
import { FIRST_PAGE, type ScanPage, type ScanRange, type ScanSource } from './scan-pages.js';
import type { Bytes, Format, ScanEntry, ScanKey } from './types.js';
import { decodeKeyed } from './values.js';

/** Drops an expiry of 0, and the empty value and version of a keys-only scan. */
export const toResult = (entry: ScanEntry, keysOnly: boolean): ScanEntry | ScanKey => {
  const { key, value, version, expiresAtMs } = entry;
  if (keysOnly) return expiresAtMs ? { key, expiresAtMs } : { key };
  return expiresAtMs === 0 ? { key, value, version } : entry;
};

/** What the generator shares with its fast path. */
interface Position {
  entries: readonly ScanEntry[];
  at: number;
  /** The calls that are queued in the generator. The fast path must not overtake them. */
  queued: number;
  /** Set once a page is prefetched. Its request and the renewals of the snapshot need the event loop. */
  turns: EventLoopTurns | undefined;
  mustYield: boolean;
}

interface ScanLimits {
  readonly clock: Clock;
  /** The most entries of the scan, and of each page. */
  readonly total: number;
  readonly page: number;
  readonly signal: AbortSignal | undefined;
  readonly format?: Format | undefined;
}

/** Stops the source of an iterator that was dropped unfinished, which would otherwise keep renewing its snapshot. */
const dropped =
  typeof FinalizationRegistry === 'undefined'
    ? undefined
    : new FinalizationRegistry<ScanSource>((source) => source.stop(undefined));

const fetchPage = (source: ScanSource, token: Uint8Array, left: number, { page }: ScanLimits): Promise<ScanPage> =>
  source.page(token, Math.min(left, page), left <= page);

/**
 * Starts to fetch a page, and returns the function that waits for it. The request's timeout runs while the consumer
 * works, perhaps with the event loop blocked. If the consumer has had most of that time, the request is sent again.
 */
const prefetch = (fetch: () => Promise<ScanPage>, clock: Clock): (() => Promise<ScanPage>) => {
  const sentMs = clock.now();
  const page = fetch();
  // Avoid an unhandled rejection if the caller stops before it needs this page.
  page.catch(() => {});
  return () => {
    const neededMs = clock.now();
    return page.catch((error: NoriError) => {
      if (isUnresponsive(error) && neededMs - sentMs > clock.now() - neededMs) return fetch();
      throw error;
    });
  };
};

async function* run(
  source: ScanSource,
  { keysOnly }: ScanRange,
  limits: ScanLimits,
  position: Position,
): AsyncGenerator<ScanKey<Bytes>, void, undefined> {
  const { signal } = limits;
  const unsubscribe = signal && source.stopWith(signal);
  let left = limits.total;
  let isRegistered = false;
  try {
    let next = left > 0 ? (): Promise<ScanPage> => fetchPage(source, FIRST_PAGE, left, limits) : undefined;
    while (next !== undefined) {
      const page: ScanPage = await next();
      const { entries } = page;
      left -= entries.length;
      const hasMore = page.nextToken.length > 0 && left > 0;
      next = hasMore ? (): Promise<ScanPage> => fetchPage(source, page.nextToken, left, limits) : undefined;
      if (hasMore && !isRegistered) {
        // Only the iterator refers to `position`.
        dropped?.register(position, source, position);
        isRegistered = true;
      }
      if (next !== undefined && !source.isOnDemand) {
        next = prefetch(next, limits.clock);
        position.turns ??= new EventLoopTurns(limits.clock);
      }
      position.entries = entries;
      position.at = 0;
      while (position.at < entries.length) {
        if (position.mustYield) await position.turns!.turn();
        position.mustYield = false;
        if (signal?.aborted) throw new NoriError('CANCELLED', 'The scan was cancelled', {}, { cause: signal.reason });
        position.queued--;
        source.onEntry?.();
        yield decodeKeyed(toResult(entries[position.at++]!, keysOnly), limits.format);
      }
    }
  } catch (error) {
    if (error instanceof NoriError) throw error;
    throw new NoriError('INTERNAL', `The scan failed: ${errorText(error)}`, {}, { cause: error });
  } finally {
    position.entries = [];
    unsubscribe?.();
    if (isRegistered) dropped?.unregister(position);
    source.stop(undefined);
  }
}

/**
 * Returns a generator whose first `next()` fetches the first page. Within a page, `next()` takes an entry without
 * resuming the generator, which costs more than decoding a key.
 */
export const iterateScan = (
  source: ScanSource,
  range: ScanRange,
  limits: ScanLimits,
): AsyncGenerator<ScanKey<Bytes>, void, undefined> => {
  const position: Position = { entries: [], at: 0, queued: 0, turns: undefined, mustYield: false };
  const generator = run(source, range, limits, position);
  const { next: resume, return: finish } = generator;
  const next: typeof resume = () => {
    if (position.turns?.isDue()) position.mustYield = true;
    const isReady = position.queued === 0 && position.at < position.entries.length && !position.mustYield;
    if (isReady && !limits.signal?.aborted) {
      try {
        source.onEntry?.();
        const value = decodeKeyed(toResult(position.entries[position.at++]!, range.keysOnly), limits.format);
        return Promise.resolve({ value, done: false });
      } catch (error) {
        return generator.throw(error);
      }
    }
    position.queued++;
    return resume.call(generator);
  };
  const end: typeof finish = (value) => {
    position.queued++;
    return finish.call(generator, value);
  };
  // V8 allocates a function literal in the old generation if it is assigned to a property directly. It would then
  // retain the last page until a major GC, and short scans would cause one for every 64 MB.
  return Object.assign(generator, { next, return: end });
};
