import type { LastingFinding, OwnFinding } from '../../../ports/health.js';
import type { HealthInput } from '../health-input.js';
import { PENDING_MS } from '../state/assess.js';
import { keyOf } from '../state/problem-kinds.js';
import { layoutFindings } from './layout-checks.js';
import { rateFindings, saturationFindings } from './load-checks.js';
import { stateFindings } from './state-checks.js';

/** Rates compare the current sample with the one this long ago, or with the oldest available. */
const WINDOW_MS = 10_000;
/** Samples that are closer than this to the previous one are ignored. */
const SAMPLE_GAP_MS = 500;
/** A finding that returns within this time is reported again at once. */
const REMEMBERED_MS = 15_000;
/** A starting node gossips before it accepts peer connections, and a crashed node is not suspected at once. */
const DISCONNECTED_MS = 10_000;

interface Seen {
  readonly finding: LastingFinding;
  /** Monotonic. */
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * Turns a member's periodic samples into the findings that it reports.
 *
 * Reporting whatever the latest sample shows would raise an alarm for every pause. So a finding is reported while the
 * latest sample shows it, once its first detection is `PENDING_MS` old. A load keeps its start across shorter pauses.
 */
export class SelfChecks {
  findings: readonly LastingFinding[] = [];
  /** Oldest first. */
  readonly #samples: HealthInput[] = [];
  readonly #seen = new Map<string, Seen>();

  sample(input: HealthInput): void {
    const { monotonicMs: nowMs, atMs, encryption = [] } = input;
    const last = this.#samples.at(-1) ?? input;
    if (last !== input && nowMs - last.monotonicMs < SAMPLE_GAP_MS) return;
    this.#samples.push(input);
    while (this.#samples.length > 2 && nowMs - this.#samples[1]!.monotonicMs >= WINDOW_MS) this.#samples.shift();
    const oldest = this.#samples[0]!;
    // A rate over the window must also hold since the previous sample, so that it ends with its cause.
    const rates = [...rateFindings(input, oldest)].filter((finding) =>
      rateFindings(input, last).some((recent) => keyOf(recent) === keyOf(finding)),
    );
    const all = [
      ...stateFindings(input),
      ...layoutFindings(input),
      ...saturationFindings(input, oldest),
      ...rates,
      ...encryption,
    ];
    const note = (finding: OwnFinding): void => {
      const before = this.#seen.get(keyOf(finding));
      const isLoad = rates.includes(finding) || finding.kind === 'loopBlocked';
      const continues =
        before !== undefined && before.lastMs >= Math.min(last.monotonicMs, nowMs - (isLoad ? PENDING_MS : 0));
      const firstMs = continues || finding.kind !== 'peerDisconnected' ? (before?.firstMs ?? nowMs) : nowMs;
      const sinceMs = continues ? before.finding.sinceMs : Math.round(atMs);
      this.#seen.set(keyOf(finding), { finding: { ...finding, sinceMs }, firstMs, lastMs: nowMs });
    };
    for (const finding of all) note(finding);
    for (const [key, { lastMs }] of this.#seen) if (nowMs - lastMs > REMEMBERED_MS) this.#seen.delete(key);
    this.findings = [...this.#seen.values()].flatMap(({ finding, firstMs, lastMs }) =>
      lastMs === nowMs && nowMs - firstMs >= (finding.kind === 'peerDisconnected' ? DISCONNECTED_MS : PENDING_MS)
        ? finding
        : [],
    );
  }
}
