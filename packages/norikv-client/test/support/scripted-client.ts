// A client in virtual time, whose streams and operations a test scripts. The change feed, locks and live maps are real.
import { VirtualClock } from 'nori-testkit';
import { encodeWatchResponse, type WatchBatchFields, type WatchChangeFields } from 'norikv-protocol';
import { vi } from 'vitest';
import { ChangeFeed, type FeedPolicy, type WatchStream } from '../../src/common/change-feed.js';
import { ClientScope } from '../../src/common/client-scope.js';
import { NoriError, type NoriErrorCode } from '../../src/common/errors.js';
import { LockSession, type LockTransport } from '../../src/common/lock-session.js';
import type { RecipeClient } from '../../src/common/recipe-client.js';
import type { WatchRequest } from '../../src/common/watch-request.js';
import type { WatchOptions } from '../../src/common/watch-types.js';

export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
export const VERSION = { term: 1, index: 1 };

export const change = (kind: WatchChangeFields['kind'], key: string, expiresAtMs = 0): WatchChangeFields => ({
  kind,
  key: utf8(key),
  value: utf8(kind === 'put' ? `value of ${key}` : ''),
  version: VERSION,
  expiresAtMs,
});

/** A promise that the test settles. */
export const deferred = <T>() => {
  let resolve!: (value: T) => void;
  return { promise: new Promise<T>((settle) => (resolve = settle)), resolve };
};

class ScriptedStream implements WatchStream {
  readonly #queue: (Uint8Array | NoriError)[] = [];
  #wake: (() => void) | undefined;
  isClosed = false;

  constructor(
    readonly request: WatchRequest,
    readonly mismatch: WatchStream['mismatch'],
  ) {}

  async read(): Promise<Uint8Array> {
    if (this.#queue.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    const next = this.#queue.shift()!;
    if (next instanceof NoriError) throw next;
    return next;
  }

  close(): void {
    this.isClosed = true;
  }

  push(item: Uint8Array | NoriError): void {
    this.#queue.push(item);
    this.#wake?.();
  }
}

export class ScriptedClient implements RecipeClient {
  readonly clock = new VirtualClock();
  readonly warn = vi.fn<(message: string) => void>();
  /** How far the monotonic clock is ahead of the timers, as after a pause. */
  pausedMs = 0;
  /** The same for the wall clock, as after a suspend. */
  suspendedMs = 0;
  readonly scope = new ClientScope(
    {
      now: () => this.clock.monotonic() + this.pausedMs,
      wallNow: () => this.clock.now() + this.suspendedMs,
      after: (delayMs, callback) => {
        if (!(delayMs < 2 ** 31)) throw new RangeError(`A timer of ${delayMs} ms overflows`);
        const timer = this.clock.setTimer(delayMs, callback);
        return () => timer.cancel();
      },
      random: Math.random,
    },
    10_000,
    this.warn,
  );
  /** Set while only nodes of another cluster respond. */
  mismatch: NoriError | undefined;
  readonly streams: ScriptedStream[] = [];
  readonly delete = vi.fn<RecipeClient['delete']>(async () => ({ deleted: true, version: VERSION }));
  readonly txn = vi.fn<LockTransport['send']>();
  readonly locks = new LockSession({
    pollMsMax: 2_000,
    pollsMax: 3,
    keyPollsMax: 2,
    watchesMax: 1,
    send: this.txn,
    close: vi.fn(),
  });

  watch(options: WatchOptions, policy?: FeedPolicy): ChangeFeed {
    const open = (request: WatchRequest) =>
      this.streams[this.streams.push(new ScriptedStream(request, () => this.mismatch)) - 1]!;
    return new ChangeFeed<WatchStream>(this.scope, open, options, policy);
  }

  advance(ms = 0): Promise<void> {
    return this.clock.advanceAsync(ms);
  }

  /** Sends a response on the latest stream. By default it is empty and synced, and confirms any expiries. */
  async send(batch: Partial<WatchBatchFields> = {}): Promise<void> {
    const defaults = { changes: [], cursor: 'c', synced: true, reset: false, unreachableGroups: 0 };
    await this.advance();
    const { expiries } = this.#latest.request;
    await this.#push(encodeWatchResponse({ ...defaults, expiries, ...batch }));
  }

  /** Ends the latest stream. */
  async fail(code: NoriErrorCode): Promise<void> {
    await this.#push(new NoriError(code, `scripted ${code}`));
  }

  get #latest(): ScriptedStream {
    return this.streams.filter(({ isClosed }) => !isClosed).at(-1) ?? this.streams.at(-1)!;
  }

  async #push(item: Uint8Array | NoriError): Promise<void> {
    await this.advance();
    this.#latest.push(item);
    await this.advance();
  }
}
