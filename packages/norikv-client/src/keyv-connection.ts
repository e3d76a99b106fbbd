import { NoriClient } from './client.js';
import { type ClientClock, type ClientTimer, systemClock, UNREF } from './clock.js';
import { checkCall } from './common/call-options.js';
import { NoriError } from './common/errors.js';
import { CONNECT } from './connect-options.js';
import { DEFAULT_CONNECT_TIMEOUT_MS, type NoriClientOptions } from './options.js';

/** After a failure to connect, calls fail for this long without another attempt. */
const RETRY_AFTER_MS = 1_000;
/** How long calls wait for an attempt that follows a failure. */
const RETRY_WAIT_MS = 250;
/** How often pending calls check for an outage. */
const POLL_MS = 50;

/** One `NoriClient.connect`. */
interface ConnectAttempt {
  readonly client: Promise<NoriClient>;
  /** What calls wait for. It rejects early if the attempt is slow, and is replaced when that succeeds after all. */
  awaited: Promise<NoriClient>;
  failure?: { readonly error: unknown; readonly atMs: number };
}

/**
 * The client of a Keyv adapter. An application can work without its cache, so calls do not wait for a cluster that is
 * down: they fail while no node is reachable. While any node is, they keep their deadline, and so outlast an election.
 *
 * A call that fails is cancelled, so that no queued write is sent when the cluster returns.
 */
export class KeyvConnection {
  readonly #source: NoriClient | NoriClientOptions;
  readonly #clock: ClientClock;
  #attempt: ConnectAttempt | undefined;
  #outage: AbortController = new AbortController();
  #poll: ClientTimer | undefined;
  #watched: NoriClient | undefined;
  #pending = 0;

  constructor(source: NoriClient | NoriClientOptions) {
    // Keyv would report a mistake at the first use only as a cache miss.
    this.#source = isClient(source) ? source : checkCall(source, CONNECT);
    this.#clock = (isClient(source) ? undefined : source.clock) ?? systemClock;
  }

  /** Whether the caller has chosen the deadline of operations, by an option or by passing a client. */
  get hasChosenTimeout(): boolean {
    return isClient(this.#source) || this.#source.timeoutMs !== undefined;
  }

  /** Runs `call` with a signal that is aborted if an outage begins. */
  async run<Result>(call: (client: NoriClient, signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const client = await (isClient(this.#source) ? this.#source : this.#connect(this.#source));
    const { connectionError } = client;
    if (connectionError !== undefined) throw connectionError;
    const { signal } = this.#outage;
    this.#pending++;
    this.#watch(client);
    try {
      // A cache is no part of a transaction, also if it shares that transaction's client.
      return await client.outside(() => call(client, signal));
    } catch (error) {
      throw signal.aborted && (error as NoriError).code === 'CANCELLED' ? signal.reason : error;
    } finally {
      this.#pending--;
    }
  }

  /** Closes the client, unless it was passed in. A later call connects again. */
  async close(): Promise<void> {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    this.#attempt = undefined;
    await (await attempt.client.catch(() => undefined))?.close();
  }

  #watch(client: NoriClient): void {
    this.#watched = client;
    this.#poll ??= this.#clock.setTimer(POLL_MS, this.#check, UNREF);
  }

  readonly #check = (): void => {
    this.#poll = undefined;
    if (this.#pending === 0 || this.#watched === undefined) return;
    const { connectionError } = this.#watched;
    if (connectionError === undefined) {
      this.#watch(this.#watched);
      return;
    }
    this.#outage.abort(connectionError);
    this.#outage = new AbortController();
  };

  #connect(options: NoriClientOptions): Promise<NoriClient> {
    const failure = this.#attempt?.failure;
    const isRetryDue = failure !== undefined && this.#clock.monotonic() - failure.atMs >= RETRY_AFTER_MS;
    if (this.#attempt !== undefined && !isRetryDue) return this.#attempt.awaited;

    const client = NoriClient.connect({ ...options, lazy: false, connectRetryMs: options.connectRetryMs ?? 0 });
    const firstWaitMs = Math.max(options.connectTimeoutMs ?? DEFAULT_CONNECT_TIMEOUT_MS, options.connectRetryMs ?? 0);
    const awaited = new Promise<NoriClient>((resolve, reject) => {
      const giveUp = (): void =>
        reject(failure?.error ?? new NoriError('UNAVAILABLE', `No endpoint has responded within ${firstWaitMs} ms`));
      const timer = this.#clock.setTimer(isRetryDue ? RETRY_WAIT_MS : firstWaitMs, giveUp);
      void client.then(resolve, reject).then(() => timer.cancel());
    });
    const attempt: ConnectAttempt = { client, awaited };
    client.then(
      () => (attempt.awaited = client),
      (error: unknown) => (attempt.failure = { error, atMs: this.#clock.monotonic() }),
    );
    this.#attempt = attempt;
    return awaited;
  }
}

/** Not `instanceof`, because the caller may have another copy of the package. */
const isClient = (source: NoriClient | NoriClientOptions): source is NoriClient => 'deletePrefix' in source;
