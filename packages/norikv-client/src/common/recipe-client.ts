import type { FeedPolicy } from './change-feed.js';
import type { ClientScope } from './client-scope.js';
import type { LockSession } from './lock-session.js';
import type { Bytes, DeleteOptions, DeleteResult } from './types.js';
import type { Watch, WatchOptions } from './watch-types.js';

/** A client, as its locks and live maps see it. */
export interface RecipeClient {
  readonly scope: ClientScope;
  readonly locks: LockSession;
  delete(key: Bytes, options: DeleteOptions): Promise<DeleteResult>;
  watch(options: WatchOptions, policy: FeedPolicy): Watch;
}

/** Locks and live maps notice a lost stream after three of these. */
export const RECIPE_PROGRESS_MS = 1_000;
