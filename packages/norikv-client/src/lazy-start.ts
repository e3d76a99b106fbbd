import type { KeyHasher } from 'norikv-protocol';
import type { ClusterLink } from './cluster-link.js';
import { NoriError } from './common/errors.js';
import { describeChannels } from './diagnostics.js';
import { type Operation, UNKNOWN_SHARD } from './operation.js';
import type { ResolvedOptions } from './options.js';

/** The dispatcher, as seen by a {@link LazyStart}. */
export interface LazyHost {
  readonly options: ResolvedOptions;
  readonly link: ClusterLink;
  readonly closed: boolean;
  refuse(operation: Operation, error: NoriError): void;
}

/**
 * Makes the first connection of a client with `lazy: true`. Until then the client knows neither the number of shards
 * nor whether its endpoints belong to one cluster, so it can send nothing.
 *
 * 1. The first use opens the endpoints. Their channels reconnect for as long as the client is open.
 * 2. Operations are held here. The dispatcher has admitted them, so their limits, deadlines and signals apply.
 * 3. When a channel is ready, the link compares the endpoints as for `connect`, and the operations are routed.
 *
 * A refused token, an invalid certificate or a foreign node fails only the operations that are held at that time.
 * Endpoints of two clusters fail all, because nothing tells which cluster was meant.
 */
export class LazyStart {
  readonly #host: LazyHost;
  readonly #hasher: KeyHasher;
  readonly #onStarted: (held: readonly Operation[]) => void;
  /** Each with the key that routes it. */
  readonly #held = new Map<Operation, Uint8Array>();
  #unsubscribe: (() => void) | undefined;
  #verified: Promise<void> | undefined;
  #conflict: NoriError | undefined;

  constructor(host: LazyHost, hasher: KeyHasher, onStarted: (held: readonly Operation[]) => void) {
    this.#host = host;
    this.#hasher = hasher;
    this.#onStarted = onStarted;
  }

  /** Why the client has not started. */
  get error(): NoriError {
    const { link } = this.#host;
    const unreachable = (): NoriError =>
      new NoriError(
        'UNAVAILABLE',
        `No endpoint has been reachable (${describeChannels(link.routes.all())}). Check that a node runs, and that ` +
          'endpoints use the client port, 7447 by default',
      );
    return this.#conflict ?? link.blockingError ?? unreachable();
  }

  /** Opens the endpoints, unless that has happened. */
  begin(): void {
    if (this.#unsubscribe !== undefined || this.#host.closed) return;
    this.#unsubscribe = this.#host.link.onChange(() => this.#onChange());
    this.#host.link.routes.openEndpoints();
  }

  hold(operation: Operation, routingKey: Uint8Array): void {
    this.#held.set(operation, routingKey);
    this.begin();
    if (this.#conflict !== undefined) this.#refuseAll(this.#conflict);
  }

  /** Forgets an operation that has settled. */
  release(operation: Operation): void {
    this.#held.delete(operation);
  }

  /** Waits for the start during one connection attempt. @throws NoriError {@link error} */
  async started(): Promise<void> {
    const { link, options } = this.#host;
    this.begin();
    const isDecided = (): boolean =>
      this.#verified !== undefined || this.#host.closed || link.blockingError !== undefined;
    await link.until(isDecided, options.connectTimeoutMs);
    if (this.#verified === undefined) throw this.error;
    await this.#verified;
    if (this.#conflict !== undefined) throw this.#conflict;
  }

  #onChange(): void {
    const { link, closed } = this.#host;
    if (closed) return;
    const error = link.blockingError;
    if (link.routes.isConnected) this.#verified ??= this.#verify();
    else if (error !== undefined) this.#refuseAll(error);
  }

  async #verify(): Promise<void> {
    const host = this.#host;
    this.#unsubscribe!();
    try {
      await host.link.start(host.options.clusterId !== undefined);
    } catch (error) {
      this.#conflict = error as NoriError;
      this.#refuseAll(this.#conflict);
      return;
    }
    for (const [operation, key] of this.#held) {
      if (operation.shard === UNKNOWN_SHARD) operation.shard = this.#hasher.shardOf(key, host.link.map.shardCount);
    }
    this.#onStarted([...this.#held.keys()]);
  }

  #refuseAll(error: NoriError): void {
    for (const operation of this.#held.keys()) this.#host.refuse(operation, error);
  }
}
