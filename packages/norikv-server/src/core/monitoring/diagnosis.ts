import type { Problem } from '../../ports/health.js';
import { type Finding, findingsOf } from './checks.js';
import type { Facts } from './facts.js';

/** Checks compare the current input with the one this long ago, or with the oldest available. */
const WINDOW_MS = 10_000;
/** The nominal sampling interval. Samples less than half of it apart are ignored. */
const SAMPLE_INTERVAL_MS = 1000;
/** How long a condition must last before it is reported. */
const PENDING_MS = 3000;
/** How long a condition is still reported after it was last detected. */
const RESOLVE_MS = 15_000;
/** A node is flapping if it became unreachable this many times within `FLAPS_MS`. */
const FLAPS = 3;
const FLAPS_MS = 10 * 60_000;

/** A change of the wall clock by more than this, against the monotonic clock, is a jump. */
const JUMP_MS = 1000;

/** Times are monotonic. */
interface Seen {
  finding: Finding;
  readonly sinceMs: number;
  lastMs: number;
}

/**
 * Turns periodic samples into the list of problems that `/health`, `norikv status` and the dashboard show.
 *
 * Each sample runs all checks. A condition is identified by its code and subject. It is reported once its first and
 * latest detections are `PENDING_MS` apart, and dropped `RESOLVE_MS` after the latest. This hysteresis hides one-off
 * spikes and keeps intermittent faults visible. All durations use the monotonic clock.
 */
export class Diagnosis {
  /** Oldest first. */
  #facts: Facts[] = [];
  readonly #seen = new Map<string, Seen>();
  /** When each node became unreachable, by node ID. */
  readonly #departures = new Map<string, number[]>();
  #away: ReadonlySet<string> = new Set();
  /** Turns monotonic times into wall times. It follows only jumps, so that `sinceMs` identifies a problem. */
  #wallOffsetMs = 0;

  look(facts: Facts): void {
    const atMs = facts.monotonicMs;
    if (Math.abs(facts.atMs - atMs - this.#wallOffsetMs) > JUMP_MS) this.#wallOffsetMs = facts.atMs - atMs;
    const last = this.#facts.at(-1);
    if (last !== undefined && atMs - last.monotonicMs < SAMPLE_INTERVAL_MS / 2) return;
    this.#facts.push(facts);
    while (this.#facts.length > 2 && atMs - this.#facts[1]!.monotonicMs >= WINDOW_MS) this.#facts.shift();
    const findings = [...findingsOf(facts, this.#facts[0]!), ...this.#flapping(facts)];
    for (const finding of findings) {
      const id = `${finding.code} ${finding.subject}`;
      const seen = this.#seen.get(id);
      if (seen === undefined) this.#seen.set(id, { finding, sinceMs: atMs, lastMs: atMs });
      else {
        seen.finding = finding;
        seen.lastMs = atMs;
      }
    }
    for (const [id, { lastMs }] of this.#seen) if (atMs - lastMs > RESOLVE_MS) this.#seen.delete(id);
  }

  #flapping({ monotonicMs: atMs, nodes }: Facts): Finding[] {
    const away = new Set(
      nodes.flatMap(({ nodeId, state }) => (state === 'dead' || state === 'suspect' ? [nodeId] : [])),
    );
    for (const nodeId of away) {
      if (this.#away.has(nodeId)) continue;
      this.#departures.set(nodeId, [...(this.#departures.get(nodeId) ?? []), atMs]);
    }
    this.#away = away;
    const findings: Finding[] = [];
    for (const [nodeId, all] of this.#departures) {
      const recent = all.filter((departedMs) => atMs - departedMs < FLAPS_MS);
      if (recent.length === 0) this.#departures.delete(nodeId);
      else this.#departures.set(nodeId, recent);
      if (recent.length >= FLAPS) findings.push(flaps(nodeId, recent.length));
    }
    return findings;
  }

  /** Critical problems first, then oldest first. */
  get problems(): Problem[] {
    const told = [...this.#seen.values()].filter(({ sinceMs, lastMs }) => lastMs - sinceMs >= PENDING_MS);
    const flapping = new Set(told.flatMap(({ finding }) => (finding.code === 'NODE_FLAPS' ? [finding.subject] : [])));
    // NODE_FLAPS is only a warning, so it must not hide that the node is dead.
    return told
      .filter(({ finding }) => finding.isCritical || finding.code !== 'NODE_AWAY' || !flapping.has(finding.subject))
      .map(({ finding: { code, isCritical, criticalAfterMs, message, advice }, sinceMs, lastMs }) => ({
        code,
        isCritical: isCritical || lastMs - sinceMs >= (criticalAfterMs ?? Number.POSITIVE_INFINITY),
        message,
        advice,
        sinceMs: Math.round(sinceMs + this.#wallOffsetMs),
      }))
      .sort((a, b) => Number(b.isCritical) - Number(a.isCritical) || a.sinceMs - b.sinceMs);
  }
}

const flaps = (nodeId: string, times: number): Finding => ({
  code: 'NODE_FLAPS',
  subject: nodeId,
  isCritical: false,
  message: `Node ${nodeId} is flapping: it became unreachable ${times} times in ten minutes.`,
  advice:
    'Check its log, and whether its host or network is overloaded. ' +
    'If all other nodes are healthy, they can serve all keys while you stop it and find the cause.',
});
