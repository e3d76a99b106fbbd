import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import type { LastingFinding } from '../../ports/health.js';
import type { Logger } from '../../ports/logger.js';
import type { InitRequests } from '../cluster/init-requests.js';
import { textOf } from './reports/problem-texts.js';
import { PENDING_MS } from './state/assess.js';

const STUCK_MS = 30_000;

export interface JoinMonitorDependencies {
  readonly nodeId: string;
  /** 0: a free port was chosen. */
  readonly peerPort: number;
  readonly gossipPort: number;
  /** The setting. Empty: the node advertises the address that it listens at. */
  readonly peerAdvertise: string;
  readonly init: Pick<InitRequests, 'wait' | 'hasStartedEmpty'>;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
}

/** Reports a node or worker whose start waits too long for other nodes. The health checks run only after the start. */
export class JoinMonitor {
  readonly #deps: JoinMonitorDependencies;
  readonly #gauge: Gauge;
  #stuck: LastingFinding[] = [];

  constructor(deps: JoinMonitorDependencies) {
    this.#deps = deps;
    this.#gauge = deps.meter.gauge('norikv_join_stuck', undefined, {
      help: '1 while this node or worker has waited for 30 s or more to join its cluster.',
    });
  }

  get findings(): LastingFinding[] {
    const { wait } = this.#deps.init;
    // Every new node looks for its cluster for a moment.
    return wait === undefined || this.#deps.clock.monotonic() - wait.monotonicMs < PENDING_MS
      ? this.#stuck
      : [{ kind: 'noCluster', detail: wait.why, sinceMs: wait.sinceMs }, ...this.#stuck];
  }

  /** Watches a step of the start that waits for other nodes. */
  async during<T>(step: Promise<T>): Promise<T> {
    const { clock } = this.#deps;
    const sinceMs = clock.now();
    const timer = clock.setTimer(STUCK_MS, () => this.#report(sinceMs), { unref: true });
    try {
      return await step;
    } finally {
      timer.cancel();
      this.#stuck = [];
      this.#gauge.set(0);
    }
  }

  #report(sinceMs: number): void {
    const { nodeId, peerPort, gossipPort, peerAdvertise, init, logger } = this.#deps;
    const finding = {
      kind: 'joinStuck',
      isEmpty: init.hasStartedEmpty,
      peerPort,
      gossipPort,
      advertised: peerAdvertise,
      sinceMs,
    } as const;
    this.#stuck = [finding];
    this.#gauge.set(1);
    logger.warn({ code: 'JOIN_STUCK' }, textOf(finding, nodeId).join(' '));
  }
}
