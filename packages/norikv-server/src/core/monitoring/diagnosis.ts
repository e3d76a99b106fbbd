// What is wrong, and since when. Something must last for a while before it is told, and is told for a while after it was seen last: what comes and goes
// would not be found otherwise.
import type { Problem } from '../../ports/health.js';
import { type Finding, findingsOf } from './checks.js';
import type { Facts } from './facts.js';

/** What is compared with now is so old, or as old as there is. */
const WINDOW_MS = 10_000;
/** Looked at so often, at most. */
const LOOK_MS = 1000;
/** How long something lasts before it is told. */
const PATIENCE_MS = 3000;
/** How long it is told after it was seen last. */
const MEMORY_MS = 15_000;
/** A node that went so often in so long a time comes and goes. */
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

export class Diagnosis {
  /** Oldest first. */
  #facts: Facts[] = [];
  readonly #seen = new Map<string, Seen>();
  /** When nodes went, by name. */
  readonly #departures = new Map<string, number[]>();
  #away: ReadonlySet<string> = new Set();
  /** Turns monotonic times into wall times. It follows only jumps, so that `sinceMs` identifies a problem. */
  #wallOffsetMs = 0;

  /** Takes note of the facts of now. */
  look(facts: Facts): void {
    const atMs = facts.monotonicMs;
    if (Math.abs(facts.atMs - atMs - this.#wallOffsetMs) > JUMP_MS) this.#wallOffsetMs = facts.atMs - atMs;
    const last = this.#facts.at(-1);
    if (last !== undefined && atMs - last.monotonicMs < LOOK_MS / 2) return;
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
    for (const [id, { lastMs }] of this.#seen) if (atMs - lastMs > MEMORY_MS) this.#seen.delete(id);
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

  /** The worst first, then what has lasted for longest. */
  get problems(): Problem[] {
    const told = [...this.#seen.values()].filter(({ sinceMs, lastMs }) => lastMs - sinceMs >= PATIENCE_MS);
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
  message: `Node ${nodeId} comes and goes: ${times} times in ten minutes.`,
  advice:
    'Look at its log, and whether its machine or network is overloaded. If all other nodes are well, stop it until that is found: they serve all keys.',
});
