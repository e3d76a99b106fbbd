// Assembles what keeps a node's replicas intact: repair, the scrub and the consistency check.
import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { NodeConfig } from '../config/node-config.js';
import { ReplicaRepair } from '../core/integrity/repair.js';
import { RepairSource } from '../core/integrity/repair-source.js';
import { Scrubber } from '../core/integrity/scrubber.js';
import type { IntegrityStatus } from '../ports/integrity.js';
import type { Logger } from '../ports/logger.js';
import type { MetaFile } from '../ports/meta-file.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import { type ServedCheck, serveCheck } from './check.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';

/** The default of `snapshotBytesPerSecond`. */
const SNAPSHOT_BYTES_PER_SECOND = 32 * 1024 * 1024;

export interface IntegrityDependencies {
  readonly config: NodeConfig;
  readonly opened: OpenedStore;
  readonly cluster: ClusterRuntime;
  /** Holds the verdicts of the consistency check. */
  readonly checkFile: MetaFile;
  /** This worker's current part of the rate limit for repairs. */
  readonly rateShare: () => number;
  readonly clock: Clock;
  /** The cluster's time, or the node's own while that is unknown. */
  readonly nowMs: () => number;
  /** Source of randomness in [0, 1). */
  readonly random: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

export interface ServedIntegrity {
  status(): IntegrityStatus;
  /** Runs a consistency check, with this node as its coordinator. */
  readonly check: ServedCheck['run'];
  /** Stops all work. It must precede the store's close. */
  close(): Promise<void>;
}

/** Starts the background work, and serves the calls of other nodes. The node must know the meta state. */
export const serveIntegrity = async (deps: IntegrityDependencies): Promise<ServedIntegrity> => {
  const { config, opened, cluster } = deps;
  const repair = new ReplicaRepair({ ...deps, ...opened, peers: cluster.peers, calls: cluster.calls });
  // Before the source serves, so that it never sends a replica that is known to have diverged.
  const check = await serveCheck({
    ...deps,
    file: deps.checkFile,
    repairs: repair,
    onMinorityChanged: (group, isMinority) => repair.setDiverged(group, isMinority),
  });
  const source = new RepairSource({
    ...deps,
    ...opened,
    isSuspect: (group) => repair.isSuspect(group),
    bytesPerSecond: config.snapshotBytesPerSecond ?? SNAPSHOT_BYTES_PER_SECOND,
  });
  cluster.serve(PEER_METHOD.repair, (body) => source.handle(body));
  const scrubber = new Scrubber({
    ...deps,
    integrity: opened.store.storage.integrity,
    bytesPerSecond: config.scrubBytesPerSecond,
    intervalMs: config.scrubIntervalMs,
  });
  return {
    status: () => ({
      repair: repair.status(),
      scrub: scrubber.status(),
      check: check.status(),
    }),
    check: check.run,
    close: async () => {
      source.close();
      await Promise.all([check.close(), repair.close(), scrubber.close()]);
    },
  };
};
