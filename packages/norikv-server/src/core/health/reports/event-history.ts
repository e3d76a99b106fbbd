import type { VizEvent } from 'nori-observe';
import { META_GROUP } from '../../../domain/cluster/groups.js';
import type { HistoryEntry, Problem } from '../../../ports/monitoring.js';

const KEPT_MS = 3_600_000;
const KEPT_MAX = 1000;
/** A counted event is merged into the previous entry of its kind if it occurs within this time. */
const COUNTED_MS = 10_000;
/** The same for an event whose message is identical. */
const REPEATED_MS = 3000;
const INGEST_MS = 1000;

/** The number of merged events, and their total and maximum duration. */
interface Tally {
  count: number;
  sumMs: number;
  maxMs: number;
}

/** How an event appears in the history. */
interface EventRule {
  /** Events of the same kind are merged. */
  readonly kind: string;
  /** Default: {@link COUNTED_MS}. */
  readonly withinMs?: number;
  readonly isBad: boolean;
  readonly ms?: number;
  /** The number of occurrences that the event stands for. Default: 1. */
  readonly times?: number;
  /** An entry counts each Raft group once. A second event of a group begins a new entry, which keeps the order. */
  readonly group?: number;
  readonly message: (tally: Readonly<Tally>) => string;
}

interface Entry extends Tally {
  readonly kind: string;
  groups?: Set<number>;
  /** A problem's highest severity so far: 0 for progress, 1 for a warning, 2 for a critical problem. */
  severity?: number;
  /** When a problem was first missing. */
  endedMs?: number | undefined;
  incident: HistoryEntry;
}

const times = (count: number): string => (count === 1 ? 'once' : `${count} times`);
const groups = (count: number): string => (count === 1 ? '1 Raft group' : `${count} Raft groups`);
const seconds = (ms: number): string => (ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`);

const RETURNS = {
  joined: 'joined',
  restarted: 'restarted',
  returned: 'is reachable again',
  refuted: 'is no longer suspected',
} as const;

/** The meta group has its own entry, so that a count never exceeds the number of groups that the dashboard shows. */
const ofGroup = (action: string, group: number): EventRule =>
  group === META_GROUP
    ? { kind: `${action} meta`, isBad: false, group, message: () => `${action} the meta group.` }
    : { kind: action, isBad: false, group, message: ({ count }) => `${action} ${groups(count)}.` };

const ruleFor = (event: VizEvent): EventRule | undefined => {
  const once = (kind: 'bad' | 'neutral', message: string): EventRule => ({
    kind: message,
    withinMs: REPEATED_MS,
    isBad: kind === 'bad',
    message: () => message,
  });
  switch (event.type) {
    case 'node.ready':
      // The node may still have to catch up before `/readyz` passes.
      return once('neutral', 'Started.');
    case 'node.draining':
      return once('neutral', 'Shutting down.');
    case 'node.writes_refused':
      return once('bad', `Rejecting writes: ${event.reason}`);
    case 'node.writes_resumed':
      return once('neutral', 'Accepting writes again.');
    case 'swim.alive':
      return once('neutral', `Node ${event.memberId} ${RETURNS[event.reason]}.`);
    case 'swim.leave':
      return once('neutral', `Node ${event.memberId} left.`);
    case 'swim.suspect': {
      const { memberId, by, helpers, nacks } = event;
      const indirect = helpers === 0 ? '' : ` ${nacks} of ${helpers} indirect probes also reported a failure.`;
      return once('bad', `Node ${memberId} is suspected: it did not respond to a probe from ${by}.${indirect}`);
    }
    case 'swim.confirm': {
      const by = event.suspectedBy.length === 0 ? '' : ` (suspected by ${event.suspectedBy.join(', ')})`;
      return once('bad', `Node ${event.memberId} was declared dead${by}.`);
    }
    case 'raft.role_changed':
      if (event.role !== 'leader') return undefined;
      return ofGroup('Became leader of', event.groupId);
    case 'raft.snapshot_installed':
      return ofGroup('Installed a snapshot of', event.groupId);
    case 'raft.snapshot_failed':
      if (event.isRefused)
        return once('neutral', `Node ${event.to} was not ready for a snapshot, which is sent again.`);
      return once('bad', `Sending a snapshot to ${event.to} failed: ${event.message}`);
    case 'raft.group_failed':
    case 'raft.storage_failed':
    case 'lsm.background_error':
    case 'wal.poisoned':
      return once('bad', event.message);
    case 'lsm.stall_ended':
      return {
        kind: 'stalled',
        isBad: true,
        ms: event.durationMs,
        message: ({ count, sumMs }) =>
          `The storage stalled its writes ${times(count)}, for ${seconds(sumMs)} in total.`,
      };
    case 'node.slow_operation':
      return {
        kind: 'operations',
        isBad: true,
        ms: event.durationMs,
        times: 1 + (event.others ?? 0),
        message: ({ count, maxMs }) =>
          `${count === 1 ? '1 slow operation' : `${count} slow operations`} took up to ${seconds(maxMs)}.`,
      };
    case 'wal.slow_sync':
      return {
        kind: 'slow',
        isBad: true,
        ms: event.durationMs,
        message: ({ count, maxMs }) => `WAL fsync was slow ${times(count)}, taking up to ${seconds(maxMs)}.`,
      };
    default:
      return undefined;
  }
};

/**
 * The last hour of a node's events and health problems, as messages for operators. Repeated events are merged into one
 * entry with a count. Routine events, such as flushes, compactions and segment rotation, are omitted.
 */
export class EventHistory {
  /** Oldest first. */
  #kept: Entry[] = [];
  #wasReady = false;
  #lastId = 0;
  #isIngesting = false;

  record(event: VizEvent): void {
    this.#wasReady ||= event.type === 'node.ready';
    // To a starting node, every member is new.
    if (event.type === 'swim.alive' && event.reason === 'joined' && !this.#wasReady) return;
    if (event.type === 'lsm.stalled') this.#isIngesting = event.reason === 'ingest';
    // Installing a snapshot always holds the writes for a moment.
    if (event.type === 'lsm.stall_ended' && this.#isIngesting && event.durationMs < INGEST_MS) return;
    const rule = ruleFor(event);
    if (rule === undefined) return;
    const { atMs, type: code } = event;
    const { kind, withinMs = COUNTED_MS, isBad, ms = 0, times: more = 1, group, message } = rule;
    const before = this.#kept.findLast((kept) => kept.kind === kind);
    const isRepeat = before !== undefined && atMs - before.incident.lastMs < withinMs && !before.groups?.has(group!);
    const kept = isRepeat ? before : this.#add(kind, { code, atMs, lastMs: atMs, isBad, message: '' });
    if (group !== undefined) kept.groups = (kept.groups ?? new Set<number>()).add(group);
    kept.count = kept.groups?.size ?? kept.count + more;
    kept.sumMs += ms;
    kept.maxMs = Math.max(kept.maxMs, ms);
    kept.incident = { ...kept.incident, lastMs: atMs, message: message(kept) };
  }

  /**
   * Records the current problems. A problem's entry is extended for as long as the problem is reported. It keeps the
   * first message of its highest severity, because the last one would describe a fault that has nearly ended.
   */
  recordProblems(problems: readonly Problem[], nowMs: number): void {
    const lasting = new Set<string>();
    for (const problem of problems) {
      const { id, code, sinceMs, message } = problem;
      // A problem that has ended and returned has a new start, unless it was only a pause of a load.
      const continues = ({ kind, endedMs, incident }: Entry): boolean =>
        kind === id && (endedMs === undefined || incident.atMs === sinceMs);
      const kept =
        this.#kept.findLast(continues) ??
        this.#add(id, { code, problemId: id, atMs: sinceMs, lastMs: nowMs, isBad: false, message });
      const severity = { notice: 0, planned: 0, warning: 1, critical: 2 }[problem.severity];
      const isWorse = severity > (kept.severity ?? 0);
      kept.severity = Math.max(severity, kept.severity ?? 0);
      kept.endedMs = undefined;
      kept.incident = { ...kept.incident, lastMs: nowMs, ...(isWorse && { isBad: severity > 0, message }) };
      lasting.add(id);
    }
    for (const kept of this.#kept) if (kept.severity !== undefined && !lasting.has(kept.kind)) kept.endedMs ??= nowMs;
  }

  /** Records a change of the cluster's settings. */
  recordChange(message: string, atMs: number): void {
    this.#add(message, { code: 'cluster.changed', atMs, lastMs: atMs, isBad: false, message });
  }

  #add(kind: string, incident: Omit<HistoryEntry, 'id'>): Entry {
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

  /** Returns the entries that began, were extended or ended after `ms`. */
  since(ms: number): HistoryEntry[] {
    return this.#kept.flatMap(({ incident, endedMs }) => {
      if ((endedMs ?? incident.lastMs) <= ms) return [];
      return endedMs === undefined ? incident : { ...incident, hasEnded: true };
    });
  }
}
