import type { Clock, TimerHandle } from 'nori-io';
import type { NodeRole } from 'norikv-protocol';
import { HEARTBEAT_MS } from '../../domain/timing.js';

/**
 * Reports the changes of this node's role, by which clients route. No event marks the moment at which a replica falls
 * behind, so the monitor polls, but only while it has listeners. No safety rule depends on the result.
 */
export class RoleMonitor {
  readonly #clock: Clock;
  readonly #roleOf: () => NodeRole;
  readonly #listeners = new Set<(role: NodeRole) => void>();
  #role: NodeRole | undefined;
  #timer: TimerHandle | undefined;

  constructor(clock: Clock, roleOf: () => NodeRole) {
    this.#clock = clock;
    this.#roleOf = roleOf;
  }

  /** Returns the present role, after reporting it if it has changed. */
  check(): NodeRole {
    const role = this.#roleOf();
    if (role === this.#role) return role;
    this.#role = role;
    for (const listener of [...this.#listeners]) listener(role);
    return role;
  }

  /** Calls the listener at each change since the last check. Returns the function that removes it. */
  watch(listener: (role: NodeRole) => void): () => void {
    if (this.#listeners.size === 0) this.#schedule();
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#timer?.cancel();
    };
  }

  #schedule(): void {
    this.#timer = this.#clock.setTimer(HEARTBEAT_MS, this.#poll, { unref: true });
  }

  readonly #poll = (): void => {
    this.#schedule();
    this.check();
  };
}
