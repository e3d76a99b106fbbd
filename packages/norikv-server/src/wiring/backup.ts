import { relayedMember, serveRelay } from '../adapters/backup/peer-relay.js';
import { AtomicFile } from '../adapters/storage/atomic-file.js';
import { LastBackup } from '../core/backup/last-backup.js';
import { ReplicaReader } from '../core/backup/replica-reader.js';
import { ReplicaReservations } from '../core/backup/replica-reservations.js';
import type { CutCoordinator } from '../core/cut/cut-coordinator.js';
import { META_GROUP } from '../domain/cluster/groups.js';
import type { BackupStatus } from '../ports/backup-status.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';

/** The default of `maxBackupAgeMs`: a daily backup may take two hours. */
const MAX_BACKUP_AGE_MS = 26 * 3_600_000;

/** Opens the node's backup service, and serves the backup calls of other nodes. */
export const serveBackups = async (
  node: JoinedNode,
  cuts: CutCoordinator,
): Promise<Served<{ lastBackup: LastBackup }>> => {
  const { config, cluster, dataDir, fs, backup: service, clock, nowMs, meter, logger } = node;
  const { store, log, history } = node.opened;
  const { meta, peers } = cluster;
  const file = new AtomicFile(fs, (await dataDir.store()).lastBackup);
  const createdAtMs = dataDir.identity?.createdAtMs ?? nowMs();
  const lastBackup = new LastBackup({ file, createdAtMs, clock, nowMs, meter, logger });
  await lastBackup.load();
  const reservations = new ReplicaReservations({ store, log, history, clock, meter, logger });
  service.open({
    clusterId: cluster.clusterId,
    isEncrypted: fs.encryption?.keys.current !== undefined,
    meta,
    peers,
    reservations,
    reader: new ReplicaReader({ store, history, clock, nowMs }),
    cuts,
    fence: cluster.fence,
    replacement: cluster.replacement,
    lastBackup,
    isLayoutOutdated: () => cluster.isLayoutOutdated,
    metaConfig: () => log.control(META_GROUP)?.config,
    connected: () => cluster.calls?.reachable() ?? [],
    clientP99Ms: () => node.monitor.clientP99Ms,
    relay: (nodeId) => relayedMember(cluster.calls, nodeId),
  });
  cluster.serve(PEER_METHOD.backupRelay, serveRelay(service.local));
  const maxAgeMs = config.maxBackupAgeMs ?? MAX_BACKUP_AGE_MS;
  const backup = (): BackupStatus => ({ timeMs: lastBackup.timeMs, ageMs: lastBackup.ageMs, maxAgeMs });
  return {
    part: { lastBackup },
    sample: () => {
      lastBackup.sample();
      // Learns of backups that completed before this node joined, or while it was unreachable.
      for (const { lastBackupMs } of node.health.peers.current().values())
        if (lastBackupMs) lastBackup.merge(lastBackupMs);
      return { backup: backup() };
    },
    status: () => ({ lastBackupMs: lastBackup.timeMs }),
    facts: () => ({ lastBackupMs: lastBackup.timeMs }),
    report: () => ({ backup: backup() }),
    close: {
      background: () => {
        service.close();
        reservations.close();
        return lastBackup.close();
      },
    },
  };
};
