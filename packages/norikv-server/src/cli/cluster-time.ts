// The cluster's time, for the commands that must tell which keys have expired. This machine's clock may be wrong.
import { type Clock, systemClock } from 'nori-io';
import { Meta } from 'norikv-protocol';
import { ABSOLUTE_EXPIRY_LEVEL } from '../domain/cluster/features.js';
import { callAnyEndpoint, callService } from './admin.js';
import { withRetries } from './bulk.js';
import { CommandFailure } from './failure.js';
import type { SessionOptions } from './session.js';

export interface ClusterTime {
  /** Lags the cluster by the latency of one response, so it takes no live key for expired. */
  readonly clock: Clock;
  /** Why the cluster would refuse a put with an absolute expiry, if it would. */
  readonly expiryRefusal: CommandFailure | undefined;
}

const UPGRADE_ADVICE = 'Finish the upgrade and remove any hold, or use the command of release 0.8.0.';

const timeAt = (session: SessionOptions, endpoint: string): Promise<ClusterTime> =>
  callService(session, endpoint, Meta, async (meta) => {
    for await (const { timeMs, featureLevel } of meta.watchCluster({}, { timeoutMs: session.timeoutMs })) {
      if (featureLevel === 0) {
        throw new CommandFailure('TOO_OLD', `${endpoint} is too old to report the cluster's time. ${UPGRADE_ADVICE}`);
      }
      if (timeMs === 0n) break;
      const offsetMs = Number(timeMs) - systemClock.monotonic();
      const refusal = `Restoring a key's expiry needs feature level ${ABSOLUTE_EXPIRY_LEVEL}, and the cluster has ${featureLevel}. ${UPGRADE_ADVICE}`;
      return {
        clock: { ...systemClock, now: () => Math.floor(systemClock.monotonic() + offsetMs) },
        expiryRefusal: featureLevel < ABSOLUTE_EXPIRY_LEVEL ? new CommandFailure('TOO_OLD', refusal) : undefined,
      };
    }
    throw new CommandFailure('QUORUM_UNAVAILABLE', `${endpoint} cannot confirm its time with a majority of the nodes.`);
  });

/** @throws CommandFailure */
export const readClusterTime = (session: SessionOptions): Promise<ClusterTime> =>
  withRetries(() => callAnyEndpoint(session, (endpoint) => timeAt(session, endpoint)), systemClock);
