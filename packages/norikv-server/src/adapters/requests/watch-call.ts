// The life cycle of watches, independent of the wire protocol: `Kv.Watch` on the client port, and `/watch` in REST.
import type { Clock, TimerHandle } from 'nori-io';
import type { Caller } from '../../core/access/caller.js';
import type { Account } from '../../core/admission/account.js';
import type { NodeError } from '../../domain/node-error.js';
import type { ChangeBatch, ChangeFeed, WatchQuery } from '../../ports/change-feed.js';

/** How long the client of an ended watch has to read the rest of the response, before its stream is reset. */
export const WATCH_LINGER_MS = 1_000;
/** A batch that has waited this long for the budget no longer claims to be synced. */
const OUTDATED_MS = 500;
/** The encoded size of a change without its key and value. */
const CHANGE_BYTES = 32;

/** What carries one watch: an HTTP/2 stream, or an HTTP/1.1 connection. */
type Carrier = object;

/** What the watches of a port share. */
export interface Watches {
  readonly clock: Clock;
  /** By how much the encoding of a response may multiply its keys and values. */
  readonly expansion: number;
  readonly open: Map<Carrier, WatchCall>;
  /** Set once the port drains. */
  refusal?: NodeError;
}

/**
 * One watch, from the arrival of its headers until its response is closed. The transport calls `start` with the
 * request, then `next` each time that its output has drained, and finally `close`.
 *
 * A drain, a revoked token and a deadline call `end`. That closes the feed at once, and `next` throws the reason, which
 * the transport sends as the status. A status cannot overtake a response that the client does not read, so the stream
 * of a stalled client is reset shortly afterwards.
 */
export class WatchCall {
  readonly account: Account;
  readonly #watches: Watches;
  readonly #carrier: Carrier;
  readonly #caller: Caller;
  readonly #unsubscribe: () => void;
  #feed: ChangeFeed | undefined;
  #reason: NodeError | undefined;
  #linger: TimerHandle | undefined;
  #isClosed = false;

  constructor(watches: Watches, carrier: Carrier, caller: Caller, account: Account) {
    this.account = account;
    this.#watches = watches;
    this.#carrier = carrier;
    this.#caller = caller;
    this.#unsubscribe = caller.onRevoked((error) => this.end(error));
    watches.open.set(carrier, this);
    if (watches.refusal !== undefined) this.end(watches.refusal);
  }

  /** @throws NodeError */
  start(query: WatchQuery): void {
    if (this.#reason !== undefined) throw this.#reason;
    this.account.keepRequest(0);
    this.#feed = this.#caller.node.watch(query);
    if (this.#isClosed) this.#feed.close();
  }

  /** Resolves with the batch to write next. @throws NodeError why the watch has ended */
  next(): Promise<ChangeBatch> {
    const { responses } = this.account;
    responses.add(-responses.held);
    this.account.progress++;
    if (this.#reason !== undefined) return Promise.reject(this.#reason);
    return this.#feed!.next().then(this.#admit);
  }

  readonly #admit = (batch: ChangeBatch): ChangeBatch | Promise<ChangeBatch> => {
    let bytes = 0;
    for (const { key, value } of batch.changes) bytes += key.length + value.length + CHANGE_BYTES;
    const { expansion, clock } = this.#watches;
    const room = this.account.responses.acquire(bytes * expansion);
    if (room === undefined) return batch;
    // Until it is encoded, a batch mostly shares its changes with other watches.
    const madeMs = clock.monotonic();
    return room.then(() => {
      if (this.#reason !== undefined) throw this.#reason;
      return clock.monotonic() - madeMs > OUTDATED_MS ? { ...batch, synced: false } : batch;
    });
  };

  /** Ends the watch with an error. The first reason counts. */
  end(reason: NodeError): void {
    if (this.#reason !== undefined || this.#isClosed) return;
    this.#reason = reason;
    this.#feed?.close(reason);
    this.account.responses.failUntil(Number.POSITIVE_INFINITY, () => reason);
    this.#linger = this.#watches.clock.setTimer(WATCH_LINGER_MS, () => this.#reset(), { unref: true });
  }

  #reset(): void {
    this.account.link!.disconnect('watch');
    this.close();
  }

  /** Releases everything that the watch holds. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#feed?.close();
    this.#linger?.cancel();
    this.#unsubscribe();
    this.account.close();
    // An HTTP/1.1 connection may already carry its next watch.
    if (this.#watches.open.get(this.#carrier) === this) this.#watches.open.delete(this.#carrier);
  }
}
