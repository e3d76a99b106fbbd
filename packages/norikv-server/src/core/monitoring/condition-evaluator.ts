import { FAILOVER_MS } from '../../domain/timing.js';
import type { Problem } from '../../ports/monitoring.js';
import { detectConditions } from './checks.js';
import type { Condition, ProblemCode } from './condition.js';
import type { HealthInput } from './health-input.js';
import { hostMembers } from './host-status.js';

/** Checks compare the current input with the one this long ago, or with the oldest available. */
const WINDOW_MS = 10_000;
/** The nominal sampling interval. Samples less than half of it apart are ignored. */
const SAMPLE_INTERVAL_MS = 1000;
/** How long a condition must last before it is reported. */
const PENDING_MS = FAILOVER_MS;
/** A condition that returns within this time is reported again at once. */
const REMEMBERED_MS = 15_000;
/** These problems are rates over the window, so they must also hold since the previous sample. */
const RATES: readonly ProblemCode[] = ['DISK_SLOW', 'WRITES_STALL', 'OVERLOADED', 'SHARD_HOT', 'REQUESTS_FAIL'];
/** A node is flapping if it became unreachable this many times within `FLAPS_MS`. */
const FLAPS = 3;
const FLAPS_MS = 10 * 60_000;

/** A change of the wall clock by more than this, against the monotonic clock, is a jump. */
const JUMP_MS = 1000;

/** Times are monotonic. */
interface ActiveCondition {
  condition: Condition;
  readonly firstMs: number;
  /** When it last began. A load keeps its start across pauses of up to `PENDING_MS`. */
  sinceMs: number;
  lastMs: number;
}

/**
 * Turns periodic samples into the list of problems that `/health`, `norikv status` and the dashboard show.
 *
 * Listing whatever the latest sample shows would raise an alarm for every election. Listing what has ended would have an
 * operator act on the past. So each sample runs all checks, and a condition, identified by its code and subject:
 *
 * 1. is reported only while the latest sample shows it, and once its first detection is `PENDING_MS` old;
 * 2. counts as progress, without advice, for as long as planned work explains it;
 * 3. is reported again at once if it returns within `REMEMBERED_MS`.
 *
 * All durations use the monotonic clock.
 */
export class ConditionEvaluator {
  /** Oldest first. */
  #input: HealthInput[] = [];
  readonly #seen = new Map<string, ActiveCondition>();
  /** When each node became unreachable, by node ID. */
  readonly #outages = new Map<string, number[]>();
  #away: ReadonlySet<string> = new Set();
  /** Turns monotonic times into wall times. It follows only jumps, so that `sinceMs` identifies a problem. */
  #wallOffsetMs = 0;

  sample(input: HealthInput): void {
    const atMs = input.monotonicMs;
    if (Math.abs(input.atMs - atMs - this.#wallOffsetMs) > JUMP_MS) this.#wallOffsetMs = input.atMs - atMs;
    const last = this.#input.at(-1);
    if (last !== undefined && atMs - last.monotonicMs < SAMPLE_INTERVAL_MS / 2) return;
    this.#input.push(input);
    while (this.#input.length > 2 && atMs - this.#input[1]!.monotonicMs >= WINDOW_MS) this.#input.shift();
    const conditions = [...detectConditions(input, this.#input[0]!), ...this.#flapping(input)];
    const isRate = ({ code }: Condition): boolean => RATES.includes(code);
    const recent = conditions.some(isRate) ? detectConditions(input, last ?? input).map(idOf) : [];
    for (const condition of conditions) {
      const id = idOf(condition);
      if (isRate(condition) && !recent.includes(id)) continue;
      const seen = this.#seen.get(id);
      if (seen === undefined) this.#seen.set(id, { condition, firstMs: atMs, sinceMs: atMs, lastMs: atMs });
      else {
        const isLoad = isRate(condition) || condition.code === 'PROCESS_BUSY';
        const hasPaused = seen.lastMs !== last?.monotonicMs;
        if (hasPaused && (!isLoad || atMs - seen.lastMs > PENDING_MS)) seen.sinceMs = atMs;
        seen.condition = condition;
        seen.lastMs = atMs;
      }
    }
    for (const [id, { lastMs }] of this.#seen) if (atMs - lastMs > REMEMBERED_MS) this.#seen.delete(id);
  }

  #flapping({ monotonicMs: atMs, nodes }: HealthInput): Condition[] {
    const away = new Set(
      hostMembers(nodes).flatMap(({ nodeId, state }) => (state === 'dead' || state === 'suspect' ? [nodeId] : [])),
    );
    for (const nodeId of away) {
      if (this.#away.has(nodeId)) continue;
      this.#outages.set(nodeId, [...(this.#outages.get(nodeId) ?? []), atMs]);
    }
    this.#away = away;
    const conditions: Condition[] = [];
    for (const [nodeId, all] of this.#outages) {
      const recent = all.filter((departedMs) => atMs - departedMs < FLAPS_MS);
      if (recent.length === 0) this.#outages.delete(nodeId);
      else this.#outages.set(nodeId, recent);
      if (recent.length >= FLAPS) conditions.push(flaps(nodeId, recent.length));
    }
    return conditions;
  }

  /** Critical problems first, then oldest first. */
  get problems(): Problem[] {
    const latestMs = this.#input.at(-1)?.monotonicMs;
    const reported = [...this.#seen.values()].filter(
      ({ firstMs, lastMs }) => lastMs - firstMs >= PENDING_MS && lastMs === latestMs,
    );
    const flapping = new Set(
      reported.flatMap(({ condition }) => (condition.code === 'NODE_FLAPS' ? [condition.subject] : [])),
    );
    // NODE_FLAPS is only a warning, so it must not hide that the node is dead.
    return reported
      .filter(
        ({ condition }) => condition.isCritical || condition.code !== 'NODE_AWAY' || !flapping.has(condition.subject),
      )
      .map(({ condition, sinceMs, lastMs }) => {
        const {
          code,
          subject,
          message,
          summary,
          awayNodes,
          criticalAfterMs = Number.POSITIVE_INFINITY,
          plannedMs = 0,
        } = condition;
        const isCritical = condition.isCritical || lastMs - sinceMs >= criticalAfterMs;
        const advice = isCritical || lastMs - sinceMs >= plannedMs ? condition.advice : '';
        return {
          code,
          isCritical,
          message,
          advice,
          sinceMs: Math.round(sinceMs + this.#wallOffsetMs),
          subject,
          summary,
          awayNodes,
        };
      })
      .sort((a, b) => Number(b.isCritical) - Number(a.isCritical) || a.sinceMs - b.sinceMs);
  }
}

const idOf = ({ code, subject }: Condition): string => `${code} ${subject}`;

const flaps = (nodeId: string, times: number): Condition => ({
  code: 'NODE_FLAPS',
  subject: nodeId,
  isCritical: false,
  message: `Node ${nodeId} is flapping: it became unreachable ${times} times in ten minutes.`,
  advice:
    'Check its log, and whether its host or network is overloaded. ' +
    'If all other nodes are healthy, they can serve all keys while you stop it and find the cause.',
});
