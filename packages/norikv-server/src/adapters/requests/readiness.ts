import type { Clock, TimerHandle } from 'nori-io';
import type { Access } from '../../core/access/access.js';
import { workerReasons } from '../../core/health/reports/host-status.js';
import type { Credentials } from '../../ports/credentials.js';
import type { NodeStatus } from '../../ports/kv.js';

const POLL_INTERVAL_MS = 250;

/** Pings and probes ask for the readiness, so it must be cheaper than the node's whole status. */
export interface ReadinessSource {
  status(): Pick<NodeStatus, 'ready' | 'reasons' | 'worker' | 'workers'>;
}

/** `reasons` is empty if the node is ready. */
export interface Verdict {
  readonly ready: boolean;
  readonly reasons: readonly string[];
}

/**
 * Readiness for health checks: that of the node, its certificate and access control, and false once a drain has begun.
 * It is shared by the transports, and polls the node only while there are watchers.
 */
export class Readiness {
  readonly #node: ReadinessSource;
  readonly #clock: Clock;
  readonly #access: Pick<Access, 'unreadyReason'> | undefined;
  readonly #credentials: Pick<Credentials, 'expiresMs'> | undefined;
  readonly #watchers = new Set<(ready: boolean) => void>();
  #timer: TimerHandle | undefined;
  #lastReady = false;
  #draining = false;

  /** @param credentials only if clients cannot connect without TLS */
  constructor(
    node: ReadinessSource,
    clock: Clock,
    access?: Pick<Access, 'unreadyReason'>,
    credentials?: Pick<Credentials, 'expiresMs'>,
  ) {
    this.#node = node;
    this.#clock = clock;
    this.#access = access;
    this.#credentials = credentials;
  }

  /** True from {@link drain} on. */
  get draining(): boolean {
    return this.#draining;
  }

  verdict(): Verdict {
    if (this.#draining) return { ready: false, reasons: ['The node is shutting down'] };
    if (this.#credentials !== undefined && this.#clock.now() > this.#credentials.expiresMs) {
      return { ready: false, reasons: ["The node's certificate or its CA has expired. Renew it in certs-dir"] };
    }
    const { ready, reasons } = this.#node.status();
    if (!ready) return { ready, reasons };
    const reason = this.#access?.unreadyReason;
    return { ready: reason === undefined, reasons: reason === undefined ? [] : [reason] };
  }

  /** Like {@link verdict}, which concerns only this process, for all workers of the node. */
  nodeVerdict(): Verdict {
    const own = this.verdict();
    const { worker, workers } = this.#node.status();
    if (worker === undefined || !own.ready) return own;
    const others = workers!.filter(({ number }) => number !== worker);
    const reasons = workers!.length === 0 ? ['The node is starting'] : workerReasons(others);
    return { ready: reasons.length === 0, reasons };
  }

  /** Marks the node as not ready, permanently. */
  drain(): void {
    this.#draining = true;
    this.#notify();
  }

  /** Calls `watcher` at once and after each change. Returns a function that unsubscribes it. */
  watch(watcher: (ready: boolean) => void): () => void {
    if (this.#watchers.size === 0) this.#lastReady = this.verdict().ready;
    this.#watchers.add(watcher);
    watcher(this.#lastReady);
    this.#schedule();
    return () => {
      this.#watchers.delete(watcher);
      if (this.#watchers.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #schedule(): void {
    this.#timer ??= this.#clock.setTimer(
      POLL_INTERVAL_MS,
      () => {
        this.#timer = undefined;
        this.#notify();
        if (this.#watchers.size > 0) this.#schedule();
      },
      { unref: true },
    );
  }

  #notify(): void {
    if (this.#watchers.size === 0) return;
    const { ready } = this.verdict();
    if (ready === this.#lastReady) return;
    this.#lastReady = ready;
    for (const watcher of [...this.#watchers]) watcher(ready);
  }
}
