import type { ClusterView } from 'norikv-protocol';
import { RedialBackoff } from '../common/retry.js';
import type { Operation } from '../operation.js';
import { type ConnectionHost, PipelineConnection } from './pipeline-connection.js';

/** An attempt is abandoned when the next is due, so it gets at least this long, and the round trips of a handshake. */
const ATTEMPT_MS = 1_000;
const HANDSHAKE_ROUND_TRIPS = 8;

/** The channel, as seen by its {@link Replacer}. */
export interface ReplacerHost extends ConnectionHost {
  readonly health: { readonly isFrozen: boolean; readonly isSuspect: boolean; readonly roundTripMs: number };
  /** @throws NoriError to reject the node */
  onView(view: ClusterView): void;
  /** Makes `next` the channel's connection. */
  takeOver(next: PipelineConnection): void;
  /** A replaced connection has ended with this attempt in flight. */
  lost(attempt: Operation, error: Error): void;
}

/**
 * Replaces the connection of a channel without ending it first. The address may lead to several nodes, or the
 * connection may be dead although its node is not. See "Replacing a connection" in docs/sdks/failures.md.
 *
 * 1. {@link dial} opens a candidate, with backoff.
 * 2. The candidate takes over once a node has accepted its pipeline, unless that node is not ready or the old
 *    connection has recovered.
 * 3. The old connection is {@link retire}d. Its results still count, and it closes when none is awaited.
 */
export class Replacer {
  /** The number of candidates so far. Each starts with the next address of a host name. */
  dials = 0;
  readonly #host: ReplacerHost;
  readonly #backoff = new RedialBackoff();
  readonly #retired = new Set<PipelineConnection>();
  #candidate: PipelineConnection | undefined;

  constructor(host: ReplacerHost) {
    this.#host = host;
  }

  get isDialing(): boolean {
    return this.#candidate !== undefined;
  }

  /** Whether a replaced connection is still open. */
  get hasRetired(): boolean {
    return this.#retired.size > 0;
  }

  dial(): void {
    const host = this.#host;
    if (!this.#backoff.take(host.now(), ATTEMPT_MS + HANDSHAKE_ROUND_TRIPS * host.health.roundTripMs)) return;
    this.cancel();
    const drop = (): void => this.cancel();
    const onOpen = (isReady: boolean): void => this.#offer(this.#candidate!, isReady);
    try {
      const owner = { onView: (view: ClusterView) => host.onView(view), onOpen, onDraining: drop, onEnd: drop };
      this.#candidate = new PipelineConnection(host, owner, ++this.dials);
    } catch {
      // The old connection stays. If it ends too, the channel reports why it cannot connect.
    }
  }

  /** Closes the candidate, if there is one. */
  cancel(): void {
    this.#candidate?.close();
    this.#candidate = undefined;
  }

  /** Keeps a replaced connection open while it has attempts in flight. */
  retire(old: PipelineConnection): void {
    const closeIfIdle = (): void => {
      if (old.pipeline!.inFlight.rows > 0 || !this.#retired.delete(old)) return;
      // Deferred for the same reason as in `Connection.close`.
      this.#host.clock.nextTurn(() => old.close());
    };
    old.owner = { onFrame: closeIfIdle, onRelease: closeIfIdle, onEnd: (error) => this.#end(old, error) };
    this.#retired.add(old);
    closeIfIdle();
  }

  /** Closes the candidate and the replaced connections. */
  close(reason: Error): void {
    this.cancel();
    for (const old of [...this.#retired]) this.#end(old, reason);
  }

  #offer(candidate: PipelineConnection, isReady: boolean): void {
    const { health } = this.#host;
    // Any node that responds is better than a frozen one.
    if (health.isSuspect && (health.isFrozen || (isReady && !candidate.lacksQuorum))) {
      this.#candidate = undefined;
      this.#host.takeOver(candidate);
    } else this.cancel();
  }

  #end(old: PipelineConnection, error: Error): void {
    this.#retired.delete(old);
    for (const attempt of old.close()) this.#host.lost(attempt, error);
  }
}
