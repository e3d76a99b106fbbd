// Tracks nodes that are up but cannot keep up with writes, so that their replicas can move to other nodes.
//
// Only the leaders of a node's groups see that it lags, but the meta leader decides on moves and each group's leader
// picks the replica to remove. A leader that has given up on a node for `replaceAfterMs` therefore reports it to all
// nodes. Nothing is stored: a node that restarts learns the verdict from the next report, if there is one.
import type { Clock } from 'nori-io';
import type { Logger } from '../../ports/logger.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { PeerLag } from '../../ports/replicated-log.js';

const REPORT_INTERVAL_MS = 5_000;
/**
 * A node without replicas has no lag, so the verdict must outlast the reports or rebalancing would undo the moves
 * at once. It holds for this many times `replaceAfterMs`.
 */
const VERDICT_FACTOR = 12;

export interface SlowNodesOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly replaceAfterMs: number;
  /** Without it, verdicts stay on this node. */
  readonly calls?: PeerCalls | undefined;
}

export class SlowNodes {
  readonly #options: SlowNodesOptions;
  /** For each node that this leader has given up on, when it is reported next. */
  #reportAtMs = new Map<string, number>();
  /** For each reported node, when the verdict expires. */
  readonly #expiresAtMs = new Map<string, number>();

  constructor(options: SlowNodesOptions) {
    this.#options = options;
  }

  has(nodeId: string): boolean {
    return this.#expiresAtMs.has(nodeId);
  }

  /**
   * Reports the nodes that are due, and drops old verdicts.
   * @param isPresent a node that goes down is replaced for that reason, or returns with a clean record
   */
  update(lags: readonly PeerLag[], isPresent: (nodeId: string) => boolean): void {
    const nowMs = this.#options.clock.monotonic();
    for (const [nodeId, expiresAtMs] of this.#expiresAtMs) {
      if (nowMs >= expiresAtMs || !isPresent(nodeId)) this.#expiresAtMs.delete(nodeId);
    }
    const before = this.#reportAtMs;
    this.#reportAtMs = new Map();
    for (const { nodeId, isAbandoned, isStalled } of lags) {
      if (!(isAbandoned || isStalled) || !isPresent(nodeId)) continue;
      const dueMs = before.get(nodeId) ?? nowMs + this.#options.replaceAfterMs;
      this.#reportAtMs.set(nodeId, nowMs < dueMs ? dueMs : nowMs + REPORT_INTERVAL_MS);
      if (nowMs >= dueMs) this.#report(nodeId);
    }
  }

  #report(nodeId: string): void {
    this.accept(nodeId);
    const { calls } = this.#options;
    const body = new TextEncoder().encode(nodeId);
    for (const peer of calls?.reachable() ?? []) {
      // The report is repeated.
      calls!.call(peer, PEER_METHOD.reportSlowNode, body, REPORT_INTERVAL_MS).catch(() => {});
    }
  }

  /** A leader, on this node or another, has given up on a node. */
  accept(nodeId: string): void {
    const { clock, logger, replaceAfterMs } = this.#options;
    if (!this.has(nodeId)) {
      logger.warn({ peer: nodeId }, `Node ${nodeId} cannot keep up with writes. Its replicas move if a node is free`);
    }
    this.#expiresAtMs.set(nodeId, clock.monotonic() + VERDICT_FACTOR * replaceAfterMs);
  }
}
