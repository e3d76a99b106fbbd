/** The number of requests that one operation keeps in flight. It hides the latency of remote stores. */
const REQUESTS_MAX = 16;
const BYTES_MAX = 8 * 2 ** 20;

/**
 * Yields `load(item)` for each item in order, while later loads are in flight. When it ends, for any reason, no load is
 * running.
 * @param bytesOf the memory that the result of an item takes
 */
export async function* readAhead<T, R>(
  items: Iterable<T> | AsyncIterable<T>,
  load: (item: T) => Promise<R>,
  bytesOf: (item: T) => number = () => 0,
): AsyncGenerator<R> {
  const pending: { readonly result: Promise<R>; readonly bytes: number }[] = [];
  let pendingBytes = 0;
  try {
    for await (const item of items) {
      const next = { result: load(item), bytes: bytesOf(item) };
      // The failure surfaces when its turn comes.
      next.result.catch(() => undefined);
      pending.push(next);
      pendingBytes += next.bytes;
      while (pending.length >= REQUESTS_MAX || (pendingBytes > BYTES_MAX && pending.length > 1)) {
        pendingBytes -= pending[0]!.bytes;
        yield await pending.shift()!.result;
      }
    }
    while (pending.length > 0) yield await pending.shift()!.result;
  } finally {
    await Promise.allSettled(pending.map(({ result }) => result));
  }
}

/** Runs `work` for all items, several at a time. */
export const forEachConcurrently = async <T>(items: Iterable<T>, work: (item: T) => Promise<void>): Promise<void> => {
  for await (const _ of readAhead(items, work));
};
