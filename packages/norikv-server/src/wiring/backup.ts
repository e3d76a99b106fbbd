// Assembles a node's side of backups: its holds, its part in cuts, the relay, and the time of the last backup.
import type { Clock, FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import { relayedMember, serveRelay } from '../adapters/backup/peer-relay.js';
import { AtomicFile } from '../adapters/storage/atomic-file.js';
import type { BackupService } from '../core/backup/backup-service.js';
import { LastBackup } from '../core/backup/last-backup.js';
import { ReplicaHolds } from '../core/backup/replica-holds.js';
import { CutCoordinator } from '../core/cut/cut-coordinator.js';
import { CutParticipant } from '../core/cut/cut-participant.js';
import { META_GROUP } from '../domain/cluster/groups.js';
import type { ClusterTime } from '../ports/cluster-time.js';
import type { Logger } from '../ports/logger.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { UserDirectory } from '../ports/users.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';

export interface BackupDependencies {
  readonly opened: OpenedStore;
  readonly cluster: ClusterRuntime;
  readonly users: UserDirectory;
  readonly fs: FileSystem;
  readonly lastBackupPath: string;
  /** When the data directory was created. */
  readonly createdAtMs: number;
  readonly clock: Clock;
  readonly time: ClusterTime;
  /** The cluster's time, or the node's own while that is unknown. */
  readonly nowMs: () => number;
  readonly clientP99Ms: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

export interface ServedBackups {
  readonly lastBackup: LastBackup;
  /** Snapshots share them. */
  readonly cuts: { readonly coordinator: CutCoordinator; readonly participant: CutParticipant };
  /** Ends all sessions and cuts. It must precede the store's close, which would wait for them. */
  close(): Promise<void>;
}

/** Opens `service`, and serves the backup calls of other nodes. The node must know the meta state. */
export const serveBackups = async (service: BackupService, deps: BackupDependencies): Promise<ServedBackups> => {
  const { cluster, users, clock, time, nowMs, meter, logger } = deps;
  const { store, log, history } = deps.opened;
  const { meta, peers } = cluster;
  const file = new AtomicFile(deps.fs, deps.lastBackupPath);
  const lastBackup = new LastBackup({ file, createdAtMs: deps.createdAtMs, clock, nowMs, meter, logger });
  await lastBackup.load();
  const holds = new ReplicaHolds({ store, log, history, clock, meter, logger });
  const participant = new CutParticipant({ store, log, history, clock });
  const cuts = new CutCoordinator({
    participant,
    peers,
    calls: cluster.calls,
    clock,
    time,
    users,
    groupCount: () => meta.state.groups.length,
    level: () => meta.state.level,
  });
  service.open({
    clusterId: cluster.clusterId,
    isEncrypted: deps.fs.encryption?.keys.current !== undefined,
    meta,
    peers,
    holds,
    cuts,
    fence: cluster.fence,
    lastBackup,
    metaConfig: () => log.control(META_GROUP)?.config,
    connected: () => cluster.calls?.reachable() ?? [],
    clientP99Ms: deps.clientP99Ms,
    relay: (nodeId) => relayedMember(cluster.calls, nodeId),
  });
  cluster.serve(PEER_METHOD.backupRelay, serveRelay(service.local));
  cluster.serve(PEER_METHOD.backupCut, (body) => participant.handle(body));
  return {
    lastBackup,
    cuts: { coordinator: cuts, participant },
    close: async () => {
      service.close();
      participant.close();
      holds.close();
      await lastBackup.close();
    },
  };
};
