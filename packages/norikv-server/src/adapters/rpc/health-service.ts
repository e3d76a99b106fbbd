// `grpc.health.v1.Health`: the node's readiness, under "" and under each service name. Services that do not depend on
// readiness are always SERVING.
import { Code, ConnectError, type ServiceImpl } from '@connectrpc/connect';
import {
  type Health,
  QUORUM_HEADER,
  QUORUM_LOST,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from 'norikv-protocol';
import type { QuorumSignal } from '../../core/cluster/quorum-signal.js';
import { linkedController } from '../../core/time/waiting.js';
import { excerpt } from '../../domain/excerpt.js';
import type { Readiness } from '../requests/readiness.js';
import { LatestValue } from './latest-value.js';

export const toStatus = (ready: boolean): ServingStatus => (ready ? ServingStatus.SERVING : ServingStatus.NOT_SERVING);

/**
 * Builds the implementation of `grpc.health.v1.Health`.
 *
 * @param dependent services that are SERVING while the node is ready
 * @param independent services that are SERVING while the node runs
 * @param drainSignal ends watches after they have sent NOT_SERVING
 */
export const healthService = (
  readiness: Readiness,
  quorum: QuorumSignal,
  dependent: readonly string[],
  independent: readonly string[],
  drainSignal: AbortSignal,
): ServiceImpl<typeof Health> => {
  const followsNode = new Set(['', ...dependent]);
  const alwaysServes = new Set(independent);
  return {
    check({ service }, { responseHeader }) {
      if (quorum.isLost) responseHeader.set(QUORUM_HEADER, QUORUM_LOST);
      if (followsNode.has(service)) return { status: toStatus(readiness.verdict().ready) };
      if (alwaysServes.has(service)) return { status: ServingStatus.SERVING };
      const message = `Unknown service '${excerpt(service)}'; use reflection to list the services`;
      throw new ConnectError(message, Code.NotFound);
    },

    list() {
      const all = [...followsNode, ...alwaysServes];
      const ready = toStatus(readiness.verdict().ready);
      const statusOf = (service: string) => (followsNode.has(service) ? ready : ServingStatus.SERVING);
      return { statuses: Object.fromEntries(all.map((service) => [service, { status: statusOf(service) }])) };
    },

    async *watch({ service }, context) {
      const latest = new LatestValue<ServingStatus>();
      let stop = () => {};
      if (followsNode.has(service)) stop = readiness.watch((ready) => latest.set(toStatus(ready)));
      else latest.set(alwaysServes.has(service) ? ServingStatus.SERVING : ServingStatus.SERVICE_UNKNOWN);
      const { signal } = linkedController(context.signal, drainSignal);
      try {
        for await (const status of latest.values(signal)) yield { status };
      } finally {
        stop();
      }
    },
  };
};
