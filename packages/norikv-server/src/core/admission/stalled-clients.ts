import type { Logger } from '../../ports/logger.js';
import type { Account } from './account.js';
import type { Budget, Share } from './budget.js';

export const TICK_MS = 100;
/** How long a connection may transfer nothing, and how long one stream of a connection that does. */
const CONNECTION_TICKS = 3_000 / TICK_MS;
const STREAM_TICKS = 30_000 / TICK_MS;
/** Less is no progress, or a client that only answers pings would never count as stalled. */
const PROGRESS_BYTES_MIN = 4 * 1024;
/** Stalled clients may keep this part of a budget. */
const TOLERATED_PART = 1 / 4;

interface Silence {
  readonly progress: number;
  transferredBytes: number;
  streamTicks: number;
  connectionTicks: number;
}

/** Disconnects the clients that neither read their responses nor finish their requests, if others wait for them. */
export class StalledClients {
  readonly #logger: Logger;
  readonly #onDisconnect: () => void;
  readonly #silences = new WeakMap<Account, Silence>();

  constructor(logger: Logger, onDisconnect: () => void) {
    this.#logger = logger;
    this.#onDisconnect = onDisconnect;
  }

  tick(accounts: Iterable<Account>): void {
    const stalled = new Map<Budget, Map<Share, Account>>();
    for (const account of accounts) {
      if (!this.#isStalled(account)) continue;
      for (const share of [account.requests, account.operations, account.responses]) {
        stalled.set(share.budget, (stalled.get(share.budget) ?? new Map()).set(share, account));
      }
    }
    for (const [budget, shares] of stalled) {
      if ([...budget.waiting].some((share) => !shares.has(share))) this.#free(budget, shares);
    }
  }

  #isStalled(account: Account): boolean {
    const { link, progress, isReceiving, responses } = account;
    if (link === undefined || !(isReceiving || (responses.held > 0 && link.hasUnread))) return false;
    const { transferredBytes } = link;
    const silence = this.#silences.get(account);
    if (silence?.progress !== progress) {
      this.#silences.set(account, { progress, transferredBytes, streamTicks: 0, connectionTicks: 0 });
      return false;
    }
    silence.streamTicks++;
    silence.connectionTicks++;
    if (Math.abs(transferredBytes - silence.transferredBytes) >= PROGRESS_BYTES_MIN) {
      silence.transferredBytes = transferredBytes;
      silence.connectionTicks = 0;
      if (!link.isShared) silence.streamTicks = 0;
    }
    return silence.connectionTicks >= CONNECTION_TICKS || silence.streamTicks >= STREAM_TICKS;
  }

  /** Disconnects those that hold the most, until the others hold little. */
  #free(budget: Budget, stalled: ReadonlyMap<Share, Account>): void {
    const shares = [...stalled.keys()].sort((a, b) => b.held - a.held);
    let held = shares.reduce((sum, share) => sum + share.held, 0);
    const clients = new Set<string | undefined>();
    for (const share of shares) {
      if (held <= budget.limit * TOLERATED_PART) break;
      held -= share.held;
      const account = stalled.get(share)!;
      const isWhole = this.#silences.get(account)!.connectionTicks >= CONNECTION_TICKS;
      clients.add(account.link!.address);
      // The SDKs resume a watch, and its connection may carry operations too.
      account.link!.disconnect(account.kind === 'watch' ? 'watch' : isWhole ? 'connection' : 'stream');
      account.close();
      this.#onDisconnect();
    }
    // Those that came with the stalled clients are likely to stall too, and a newcomer must not wait for all of them.
    if (clients.size > 0) budget.interleave();
    for (const client of clients) {
      this.#logger.warn({ client }, 'Disconnected a client that had stopped reading or sending while others waited');
    }
  }
}
