import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import { SESSION_IDLE_MS } from '../../ports/backup.js';
import type { LogPin } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { HeldSnapshot } from './held-snapshot.js';

/** Each run of a command is one session. That of a killed command counts until it expires. */
const SESSIONS_MAX = 32;
const SWEEP_INTERVAL_MS = 1_000;

/** What a session retains of one group. */
export interface Reservation {
  readonly pin: LogPin;
  readonly snapshot: HeldSnapshot | undefined;
}

interface Session {
  readonly reservations: Map<GroupId, Reservation>;
  lastCallMs: number;
}

export interface ReservationSessionsDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly isDiskFull: () => boolean;
}

/**
 * The reservations of all sessions on a node. A session exists while it has reservations. Once a second, a sweep drops
 * the reservations of idle sessions, those on replicas that were removed or replaced, and all of them if the disk is
 * full.
 */
export class ReservationSessions {
  readonly #deps: ReservationSessionsDependencies;
  readonly #sessions = new Map<string, Session>();
  readonly #gauge: Gauge;
  #sweepTimer: TimerHandle | undefined;

  constructor(deps: ReservationSessionsDependencies) {
    this.#deps = deps;
    this.#gauge = deps.meter.gauge('kv_backup_sessions', undefined, {
      help: 'Backup sessions that hold snapshots or log entries on this node.',
    });
  }

  /** Restarts the session's idle time, if it exists. */
  renew(id: string): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) session.lastCallMs = this.#deps.clock.monotonic();
  }

  /** @throws NodeError `RESOURCE_EXHAUSTED` if the session would be one too many */
  checkRoomFor(id: string): void {
    if (this.#sessions.has(id) || this.#sessions.size < SESSIONS_MAX) return;
    const message =
      `This node already serves ${SESSIONS_MAX} backup sessions. Retry when one has finished; ` +
      `that of a killed command expires after ${SESSION_IDLE_MS / 1000} s.`;
    throw new NodeError('RESOURCE_EXHAUSTED', message);
  }

  /** Undefined: there is none, or its replica is gone. */
  get(id: string, group: GroupId): Reservation | undefined {
    const reservation = this.#sessions.get(id)?.reservations.get(group);
    return reservation?.pin.isActive === true ? reservation : undefined;
  }

  /** Replaces the session's reservation on a group. Undefined only drops it. */
  set(id: string, group: GroupId, reservation: Reservation | undefined): void {
    const session: Session = this.#sessions.get(id) ?? {
      reservations: new Map(),
      lastCallMs: this.#deps.clock.monotonic(),
    };
    const earlier = session.reservations.get(group);
    earlier?.pin.release();
    earlier?.snapshot?.close();
    if (reservation === undefined) session.reservations.delete(group);
    else session.reservations.set(group, reservation);
    if (session.reservations.size === 0) this.#sessions.delete(id);
    else this.#sessions.set(id, session);
    this.#gauge.set(this.#sessions.size);
    this.#scheduleSweep();
  }

  /** The snapshots of all sessions that may have temporary tables. */
  get streamingCount(): number {
    let count = 0;
    for (const { reservations } of this.#sessions.values()) {
      for (const { snapshot } of reservations.values()) if (snapshot?.isStreaming === true) count++;
    }
    return count;
  }

  release(id: string): void {
    for (const group of this.#sessions.get(id)?.reservations.keys() ?? []) this.set(id, group, undefined);
  }

  releaseAll(): void {
    for (const id of this.#sessions.keys()) this.release(id);
  }

  /** The timer runs only while there are sessions. */
  #scheduleSweep(): void {
    if (this.#sessions.size > 0) {
      this.#sweepTimer ??= this.#deps.clock.setTimer(SWEEP_INTERVAL_MS, () => this.#sweep(), { unref: true });
    } else {
      this.#sweepTimer?.cancel();
      this.#sweepTimer = undefined;
    }
  }

  #sweep(): void {
    const { clock, logger, isDiskFull } = this.#deps;
    this.#sweepTimer = undefined;
    if (isDiskFull()) {
      logger.warn(
        { sessions: this.#sessions.size },
        'Released the snapshots and logs held for backups: the disk is full',
      );
      this.releaseAll();
    }
    for (const [id, { reservations, lastCallMs }] of this.#sessions) {
      if (clock.monotonic() - lastCallMs >= SESSION_IDLE_MS) {
        logger.info({ groups: reservations.size }, 'Released the snapshots and logs of an idle backup session');
        this.release(id);
      }
      for (const [group, { pin }] of reservations) if (!pin.isActive) this.set(id, group, undefined);
    }
    this.#scheduleSweep();
  }
}
