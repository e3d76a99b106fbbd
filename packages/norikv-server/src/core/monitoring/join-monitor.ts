import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { isMainWorker } from '../../domain/cluster/hosts.js';
import type { Logger } from '../../ports/logger.js';
import type { Problem } from '../../ports/monitoring.js';
import { INIT_ADVICE, type InitRequests, MOUNT_ADVICE, NO_CLUSTER } from '../cluster/init-requests.js';
import type { ProblemCode } from './condition.js';

const STUCK_MS = 30_000;
const CODE: ProblemCode = 'JOIN_STUCK';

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
  #problem: Problem | undefined;

  constructor(deps: JoinMonitorDependencies) {
    this.#deps = deps;
    this.#gauge = deps.meter.gauge('norikv_join_stuck', undefined, {
      help: '1 while this node or worker has waited for 30 s or more to join its cluster.',
    });
  }

  get problems(): Problem[] {
    const stuck = this.#problem === undefined ? [] : [this.#problem];
    const { wait } = this.#deps.init;
    if (wait === undefined) return stuck;
    const code: ProblemCode = 'NO_CLUSTER';
    const message = `${NO_CLUSTER.replace('The', 'This')}: ${wait.why}.`;
    return [{ code, isCritical: true, message, advice: `${INIT_ADVICE}.`, sinceMs: wait.sinceMs }, ...stuck];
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
      this.#problem = undefined;
      this.#gauge.set(0);
    }
  }

  #report(sinceMs: number): void {
    const { nodeId, peerPort, gossipPort, peerAdvertise, init, logger } = this.#deps;
    const port = (name: string, number: number): string => `${name} port${number === 0 ? '' : ` ${number}`}`;
    const message = `This node has waited for more than ${STUCK_MS / 1000} s to join the cluster.`;
    const advice =
      (init.hasStartedEmpty ? `${MOUNT_ADVICE}. ` : '') +
      `Check that the other nodes are running, and that the firewall admits them to its ${port('peer', peerPort)} ` +
      `(TCP) and ${port('gossip', gossipPort)} (TCP and UDP). ` +
      (peerAdvertise === ''
        ? 'Behind NAT, set peer-advertise. '
        : `They connect to it at ${peerAdvertise} (peer-advertise). `) +
      (isMainWorker(nodeId) ? 'The log says what it waits for.' : 'Open the worker-ports between all nodes.');
    this.#problem = { code: CODE, isCritical: true, message, advice, sinceMs };
    this.#gauge.set(1);
    logger.warn({ code: CODE }, `${message} ${advice}`);
  }
}
