import type { Clock } from 'nori-io';
import type { NodeReport } from '../../ports/monitoring.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import { requestReport } from './cluster-watcher.js';

const RETRY_MS = 1000;

/** `report` is undefined if the peer has disconnected or is starting. */
type ReportListener = (nodeId: string, report: NodeReport | undefined) => void;

/** Requests each peer's report, without its history, when the peer connects and then at an interval. */
export class PeerPoller {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #intervalMs: number;
  readonly #onReport: ReportListener;
  /** The monotonic time of the next request, by node ID. */
  readonly #dueMs = new Map<string, number>();

  constructor(clock: Pick<Clock, 'monotonic'>, intervalMs: number, onReport: ReportListener) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#onReport = onReport;
  }

  /** Sends the requests that are due. Call every few seconds. */
  poll(peers: PeerCalls | undefined): void {
    if (peers === undefined) return;
    const reachable = peers.reachable();
    for (const nodeId of this.#dueMs.keys()) {
      if (reachable.includes(nodeId)) continue;
      this.#dueMs.delete(nodeId);
      this.#onReport(nodeId, undefined);
    }
    const nowMs = this.#clock.monotonic();
    for (const nodeId of reachable) {
      if (nowMs < (this.#dueMs.get(nodeId) ?? nowMs)) continue;
      this.#dueMs.set(nodeId, nowMs + this.#intervalMs);
      requestReport(peers, nodeId, Number.MAX_SAFE_INTEGER).then(
        (report) => {
          if (this.#dueMs.has(nodeId)) this.#onReport(nodeId, report);
        },
        () => {
          this.#dueMs.set(nodeId, nowMs + RETRY_MS);
          this.#onReport(nodeId, undefined);
        },
      );
    }
  }
}
