// The access rule of watches. It depends only on the keys and prefixes, so a cursor cannot widen it.
import type { NodeError } from '../../domain/node-error.js';
import type { ChangeFeed, WatchQuery } from '../../ports/change-feed.js';
import type { KvNode } from '../../ports/kv.js';
import type { Guard } from './guard.js';

/** A grant covers all keys with a prefix exactly if it covers the prefix as a key. */
const watchError = (guard: Guard, ranges: readonly Uint8Array[]): NodeError | undefined => {
  const grants = guard.principal?.grants;
  return grants && ranges.every((each) => grants.canRead(each)) ? undefined : guard.deny('watch', 'watch');
};

/** Opens a watch that ends as soon as its token, or a grant that it needs, is revoked. @throws NodeError */
export const guardWatch = (node: Pick<KvNode, 'watch'>, guard: Guard, query: WatchQuery): ChangeFeed => {
  const ranges = [...query.keys, ...query.prefixes];
  const error = watchError(guard, ranges);
  if (error !== undefined) throw error;
  const { holder } = guard;
  const feed = node.watch(holder === undefined ? query : { ...query, holder });
  if (!guard.isEnforced) return feed;
  // Views would keep the request's buffer alive.
  return closeOnRevocation(feed, guard, ranges.map(copy));
};

const copy = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

const closeOnRevocation = (feed: ChangeFeed, guard: Guard, ranges: readonly Uint8Array[]): ChangeFeed => {
  const close = (reason?: NodeError): void => {
    unsubscribe();
    feed.close(reason);
  };
  const unsubscribe = guard.onPrincipalsChange(() => {
    const error = watchError(guard, ranges);
    if (error !== undefined) close(error);
  });
  return { next: () => feed.next(), close };
};
