// How a holder learns that its key is gone, and how a waiter does where the cluster has no lock queues.
import type { NoriError } from './errors.js';
import { type Lease, tokenCheck } from './lock-lease.js';
import { RECIPE_PROGRESS_MS, type RecipeClient } from './recipe-client.js';
import type { Version } from './types.js';
import { Wait } from './wait.js';
import type { ChangeOrExpiry, Watch } from './watch-types.js';

/** How often a holder without a watch checks its token. */
const CHECK_INTERVAL_MS = 500;
/** The shortest time between two gets of a waiter. */
const GET_INTERVAL_MIN_MS = 100;

const compare = (a: Version, b: Version): number => a.term - b.term || a.index - b.index;

/** Starts with the key's state, so it cannot miss an earlier change. */
const watchKey = (
  client: RecipeClient,
  key: Uint8Array,
  { expiries }: { readonly expiries: boolean },
  signal: AbortSignal,
): Watch<ChangeOrExpiry> =>
  client.watch(
    { key, expiries, initial: true, progressIntervalMs: RECIPE_PROGRESS_MS, signal },
    { reloads: true, isPatient: true },
  );

/** Returns false if the watch has ended without seeing the loss. */
const watchForLoss = async (client: RecipeClient, { key, token }: Lease, signal: AbortSignal): Promise<boolean> => {
  client.locks.watches++;
  try {
    let isPresent = false;
    for await (const { changes, cursor, reset } of watchKey(client, key, { expiries: true }, signal)) {
      if (reset) isPresent = false;
      for (const { kind, version } of changes) {
        const order = compare(version, token);
        if (order > 0 || (order === 0 && kind === 'expire')) return true;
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

/** The watch of a waiter without a ticket. Expiry only says when to get the key: the local clock may be wrong. */
export class ReleaseWatch {
  /** Whether the key was absent at some time since the waiter cleared this. */
  wasFree = false;
  readonly #client: RecipeClient;
  readonly #key: Uint8Array;
  readonly #wait: Wait;
  readonly #closed = new AbortController();
  #expiresAtMs = Number.POSITIVE_INFINITY;

  /** A permanent error stops `wait`. */
  constructor(client: RecipeClient, key: Uint8Array, wait: Wait) {
    this.#client = client;
    this.#key = key;
    this.#wait = wait;
    this.#watch().catch((error: NoriError) => this.#closed.signal.aborted || wait.stop(error));
  }

  /** Resolves when the key no longer has the version `held`. Gets it at least every `intervalMs`. */
  async untilReleased(held: Version | undefined, intervalMs: number): Promise<void> {
    const { clock } = this.#client.scope;
    for (let gotMs = clock.now(); !this.wasFree; ) {
      const sinceMs = clock.now() - gotMs;
      const hintMs = this.#expiresAtMs - clock.wallNow();
      const delayMs = Math.min(Math.max(hintMs, GET_INTERVAL_MIN_MS - sinceMs), intervalMs - sinceMs);
      if (delayMs > 0) {
        await this.#wait.sleep(Math.ceil(delayMs));
        continue;
      }
      const entry = await this.#wait.for(this.#client.get(this.#key, { signal: this.#closed.signal }));
      if (entry === undefined || held === undefined || compare(entry.version, held) !== 0) return;
      this.#expiresAtMs = entry.expiresAtMs ?? Number.POSITIVE_INFINITY;
      gotMs = clock.now();
    }
  }

  close(): void {
    this.#closed.abort();
  }

  async #watch(): Promise<void> {
    let isAbsent = false;
    for await (const { changes, cursor, reset } of watchKey(
      this.#client,
      this.#key,
      { expiries: false },
      this.#closed.signal,
    )) {
      if (reset) isAbsent = true;
      for (const { kind, expiresAtMs } of changes) {
        isAbsent = false;
        // Also if a put follows: the cluster may have queues by now, and only a claim joins one.
        this.wasFree ||= kind === 'delete';
        this.#expiresAtMs = expiresAtMs ?? Number.POSITIVE_INFINITY;
      }
      if (isAbsent && cursor !== undefined) {
        this.wasFree = true;
        isAbsent = false;
      }
      this.#wait.wake();
    }
  }
}
