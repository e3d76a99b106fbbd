// What has happened to a node in the last hour, as sentences. What repeats itself is told once, with how often it was; what a component does all the
// time (tables written and merged, segments begun) is not told.
import type { VizEvent } from 'nori-observe';
import type { Problem } from '../../ports/health.js';
import type { Incident } from '../../ports/insight.js';

const KEPT_MS = 3_600_000;
const KEPT_MAX = 1000;
/** What is counted goes on if it comes again within this time, */
const COUNTED_MS = 10_000;
/** and what is told in the same words. */
const REPEATED_MS = 3000;

/** How often, and how long in all and at most. */
interface Tally {
  count: number;
  sumMs: number;
  maxMs: number;
}

interface Notable {
  /** What it goes together with. */
  readonly kind: string;
  /** Default: {@link COUNTED_MS}. */
  readonly withinMs?: number;
  readonly isBad: boolean;
  readonly ms?: number;
  /** How often it was. Default: once. */
  readonly times?: number;
  readonly message: (tally: Readonly<Tally>) => string;
}

interface Kept extends Tally {
  readonly kind: string;
  incident: Incident;
}

const times = (count: number): string => (count === 1 ? 'once' : `${count} times`);
const groups = (count: number): string => (count === 1 ? 'one more group' : `${count} more groups`);
const list = (names: readonly string[]): string => names.join(', ') || 'nobody';
const seconds = (ms: number): string => (ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`);

const RETURNS = {
  joined: 'joined',
  restarted: 'was started again',
  returned: 'is back',
  refuted: 'answers after all',
} as const;

const notableOf = (event: VizEvent): Notable | undefined => {
  const once = (isBad: boolean, message: string): Notable => ({
    kind: message,
    withinMs: REPEATED_MS,
    isBad,
    message: () => message,
  });
  switch (event.type) {
    case 'node.ready':
      return once(false, 'Is ready.');
    case 'node.draining':
      return once(false, 'Shuts down.');
    case 'node.writes_refused':
      return once(true, `Refuses writes: ${event.reason}`);
    case 'node.writes_resumed':
      return once(false, 'Takes writes again.');
    case 'swim.alive':
      return once(false, `Node ${event.memberId} ${RETURNS[event.reason]}.`);
    case 'swim.leave':
      return once(false, `Node ${event.memberId} has left.`);
    case 'swim.suspect': {
      const { memberId, by, helpers, nacks } = event;
      const nobody = nacks === helpers ? 'any of the others' : `${nacks} of ${helpers} others`;
      const others = helpers === 0 ? '' : `, nor ${nobody} who were asked`;
      return once(true, `Node ${memberId} did not answer ${by}${others}.`);
    }
    case 'swim.confirm':
      return once(true, `Node ${event.memberId} is taken for dead: it did not answer ${list(event.suspectedBy)}.`);
    case 'raft.role_changed':
      if (event.role !== 'leader') return undefined;
      return { kind: 'leads', isBad: false, message: ({ count }) => `Leads ${groups(count)}.` };
    case 'raft.snapshot_installed':
      return { kind: 'copied', isBad: false, message: ({ count }) => `Got a copy of ${groups(count)}.` };
    case 'raft.snapshot_failed':
      return once(true, `A copy of a group did not get to ${event.to}: ${event.message}`);
    case 'raft.group_failed':
    case 'raft.storage_failed':
    case 'lsm.background_error':
    case 'wal.poisoned':
      return once(true, event.message);
    case 'lsm.stall_ended':
      return {
        kind: 'stalled',
        isBad: true,
        ms: event.durationMs,
        message: ({ count, sumMs }) =>
          `Writes waited for tables to be merged: ${times(count)}, ${seconds(sumMs)} in all.`,
      };
    case 'node.slow_operation':
      return {
        kind: 'operations',
        isBad: true,
        ms: event.durationMs,
        times: 1 + (event.others ?? 0),
        message: ({ count, maxMs }) =>
          `${count === 1 ? 'An operation' : `${count} operations`} took up to ${seconds(maxMs)}.`,
      };
    case 'wal.slow_sync':
      return {
        kind: 'slow',
        isBad: true,
        ms: event.durationMs,
        message: ({ count, maxMs }) =>
          `The disk took up to ${seconds(maxMs)} to make a write durable, ${times(count)}.`,
      };
    default:
      return undefined;
  }
};

export class Chronicle {
  /** Oldest first. */
  #kept: Kept[] = [];
  /** Problems that last, by code and beginning. */
  #lasting = new Map<string, Kept>();
  #lastId = 0;

  note(event: VizEvent): void {
    const notable = notableOf(event);
    if (notable === undefined) return;
    const { atMs } = event;
    const { kind, withinMs = COUNTED_MS, isBad, ms = 0, times: more = 1, message } = notable;
    const before = this.#kept.findLast((kept) => kept.kind === kind);
    const goesOn = before !== undefined && atMs - before.incident.lastMs < withinMs;
    const kept = goesOn ? before : this.#add(kind, { atMs, lastMs: atMs, isBad, message: '' });
    kept.count += more;
    kept.sumMs += ms;
    kept.maxMs = Math.max(kept.maxMs, ms);
    kept.incident = { ...kept.incident, lastMs: atMs, message: message(kept) };
  }

  /** Takes note of what is wrong now: it lasts until it is not told any more. */
  follow(problems: readonly Problem[], nowMs: number): void {
    const lasting = new Map<string, Kept>();
    for (const { code, sinceMs, message } of problems) {
      const id = `${code} ${sinceMs}`;
      const kept = this.#lasting.get(id) ?? this.#add(id, { atMs: sinceMs, lastMs: nowMs, isBad: true, message });
      kept.incident = { ...kept.incident, lastMs: nowMs, message };
      lasting.set(id, kept);
    }
    this.#lasting = lasting;
  }

  #add(kind: string, incident: Omit<Incident, 'id'>): Kept {
    // Derived from the time, so that an open dashboard does not confuse it with an incident of an earlier process.
    this.#lastId = Math.max(this.#lastId + 1, Math.floor(incident.lastMs));
    const kept = { kind, count: 0, sumMs: 0, maxMs: 0, incident: { id: this.#lastId, ...incident } };
    this.#kept.push(kept);
    const oldestMs = incident.lastMs - KEPT_MS;
    if (this.#kept.length > KEPT_MAX || this.#kept[0]!.incident.lastMs < oldestMs) {
      this.#kept = this.#kept.slice(-KEPT_MAX).filter(({ incident: { lastMs } }) => lastMs >= oldestMs);
    }
    return kept;
  }

  /** What has happened, or gone on, after this time. */
  since(ms: number): Incident[] {
    return this.#kept.flatMap(({ incident }) => (incident.lastMs > ms ? [incident] : []));
  }
}
