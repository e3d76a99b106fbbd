import type { Clock, TimerHandle } from 'nori-io';

/**
 * Sessions that a node holds for callers on other nodes, by ID. A caller may disappear at any time, so a session ends
 * when it has not been renewed for `idleMs`. The timers do not keep the process alive.
 */
export class ExpiringSessions<Id, Session> {
  readonly #clock: Clock;
  readonly #idleMs: number;
  readonly #release: (session: Session) => void;
  readonly #sessions = new Map<Id, Session>();
  readonly #expiries = new Map<Id, TimerHandle>();
  /** The number of running calls, of the sessions that have any. */
  readonly #busy = new Map<Id, number>();

  /** @param release called once for each session, after it has been removed */
  constructor(clock: Clock, idleMs: number, release: (session: Session) => void) {
    this.#clock = clock;
    this.#idleMs = idleMs;
    this.#release = release;
  }

  get size(): number {
    return this.#sessions.size;
  }

  has(id: Id): boolean {
    return this.#sessions.has(id);
  }

  entries(): IterableIterator<[Id, Session]> {
    return this.#sessions.entries();
  }

  /** @param id must not be in use */
  add(id: Id, session: Session): void {
    this.#sessions.set(id, session);
    this.renew(id);
  }

  /** Restarts a session's idle time. Undefined: there is no such session. */
  renew(id: Id): Session | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined) return undefined;
    this.#expiries.get(id)?.cancel();
    const expire = (): void => {
      if (!this.#busy.has(id)) this.end(id);
    };
    this.#expiries.set(id, this.#clock.setTimer(this.#idleMs, expire, { unref: true }));
    return session;
  }

  /** Keeps a session from expiring until `work` for its caller has ended, however long that takes. */
  async during<T>(id: Id, work: Promise<T>): Promise<T> {
    this.#busy.set(id, (this.#busy.get(id) ?? 0) + 1);
    try {
      return await work;
    } finally {
      const left = this.#busy.get(id)! - 1;
      if (left === 0) this.#busy.delete(id);
      else this.#busy.set(id, left);
      this.renew(id);
    }
  }

  /** Does nothing if there is no such session. */
  end(id: Id): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#sessions.delete(id);
    this.#expiries.get(id)?.cancel();
    this.#expiries.delete(id);
    this.#release(session);
  }

  endAll(): void {
    for (const id of this.#sessions.keys()) this.end(id);
  }
}
