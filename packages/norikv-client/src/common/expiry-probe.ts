import type { RecipeClient } from './recipe-client.js';
import type { ChangeOrExpiry, Watch, WatchOptions } from './watch-types.js';

const INTERVAL_MS = 10_000;

/** Tries a watch with expiries at intervals, and calls `onAvailable` once one starts. Returns a function that stops. */
export const probeExpiries = (client: RecipeClient, watched: WatchOptions, onAvailable: () => void): (() => void) => {
  const { clock } = client.scope;
  let feed: Watch<ChangeOrExpiry> | undefined;
  let isStopped = false;
  const probe = async (): Promise<void> => {
    feed = client.watch({ ...watched, expiries: true }, {});
    // The caller's own watch reports any failure that matters.
    const first = await feed.next().catch(() => undefined);
    void feed.return();
    if (isStopped) return;
    if (first?.value) onAvailable();
    else stopTimer = clock.after(INTERVAL_MS, probe);
  };
  let stopTimer = clock.after(INTERVAL_MS, probe);
  return () => {
    isStopped = true;
    stopTimer();
    void feed?.return();
  };
};
