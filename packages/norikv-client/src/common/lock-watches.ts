// How a holder learns that its key is gone.
import { type Lease, tokenCheck } from './lock-lease.js';
import { RECIPE_PROGRESS_MS, type RecipeClient } from './recipe-client.js';
import { compareVersions } from './version.js';
import { Wait } from './wait.js';

/** How often a holder without a watch checks its token. */
const CHECK_INTERVAL_MS = 500;

/** Returns false if the watch has ended without seeing the loss. */
const watchForLoss = async (client: RecipeClient, { key, token }: Lease, signal: AbortSignal): Promise<boolean> => {
  client.locks.watches++;
  try {
    let isPresent = false;
    // The watch starts with the key's state, so it cannot miss an earlier change.
    const options = { key, initial: true, progressIntervalMs: RECIPE_PROGRESS_MS, signal } as const;
    for await (const { changes, cursor, reset } of client.watch(options, { reloads: true, isPatient: true })) {
      if (reset) isPresent = false;
      for (const { expired, version } of changes) {
        const order = compareVersions(version, token);
        if (order > 0 || (order === 0 && expired)) return true;
        isPresent ||= order === 0;
      }
      // Until there is a cursor, the key may still arrive.
      if (!isPresent && cursor !== undefined) return true;
    }
  } catch {
    // The caller falls back to checks.
  } finally {
    client.locks.watches--;
  }
  return false;
};

/** Resolves when the key no longer has the lease's token. Rejects only once the signal is aborted. */
export const untilLost = async (client: RecipeClient, lease: Lease, signal: AbortSignal): Promise<void> => {
  const { locks, scope } = client;
  const wait = new Wait(scope.clock);
  signal.addEventListener('abort', () => wait.stop(signal.reason));
  if (locks.watches < locks.transport.watchesMax && (await watchForLoss(client, lease, signal))) return;
  for (;;) {
    await wait.sleep(CHECK_INTERVAL_MS);
    const result = await locks.send(tokenCheck(lease), { signal }).catch(() => undefined);
    if (result?.ok === false) return;
  }
};
