// Every feature. A run goes through each of its phases in this order, and later features override earlier settings.
import { greedyClients } from './admission/greedy-clients.js';
import { ageing } from './ageing/ageing.js';
import { backups } from './backups/backups.js';
import { recovery } from './backups/recovery.js';
import { replaced } from './backups/replaced-cluster.js';
import { restored } from './backups/restored-cluster.js';
import { expiryPolls, wrongClocks } from './clocks.js';
import { coldReads } from './cold-reads.js';
import { encryption, keylessJoins } from './encryption.js';
import { failoverTimes } from './failover/failover-times.js';
import { failovers } from './failover/failovers.js';
import { impairedNodes } from './failover/impaired-nodes.js';
import { leaderPlacement } from './failover/leader-placement.js';
import { leases } from './failover/leases.js';
import type { Feature } from './feature.js';
import { fullDisks } from './full-disks.js';
import { health } from './health.js';
import { ioErrors } from './io-errors.js';
import { keySamples } from './key-samples.js';
import { lastingFaults } from './lasting-faults.js';
import { corruption } from './repair/corruption.js';
import { emptiedReplicas } from './repair/emptying.js';
import { repairChecks } from './repair/self-repair.js';
import { wipedDisks } from './repair/wiped-disks.js';
import { largeCopies, slowFollowers } from './replication/slow-follower.js';
import { crashes, retries } from './restarts.js';
import { rangeDeletes } from './scans/range-deletes.js';
import { scanIndexes } from './scans/scan-indexes.js';
import { scanPeers } from './scans/scan-peers.js';
import { scans } from './scans/scans.js';
import { groupPerShard, largeValues, oneGroup, oneNode, smallTables, upgradedPipelines } from './shapes.js';
import { splits } from './splits/splits.js';
import { membership } from './topology/membership.js';
import { replicationFactor } from './topology/topology.js';
import { workers } from './topology/workers.js';
import { manyNodes, zones } from './topology/zones.js';
import { crossGroup } from './transactions/cross-group.js';
import { expiries } from './transactions/expiries.js';
import { locks } from './transactions/locks.js';
import { appliedLog, transactions } from './transactions/transactions.js';
import { fullStopUpgrade, rollingUpgrade } from './upgrades.js';
import { users } from './user-changes.js';
import { stoppedClocks, viewSchedules } from './views/view-schedules.js';
import { views } from './views/views.js';
import { watches } from './watch/watches.js';

export const FEATURES: Readonly<Record<string, Feature>> = {
  ...{ oneNode, oneGroup, groupPerShard, coldReads, smallTables, largeValues, upgradedPipelines, encryption },
  ...{ rollingUpgrade, fullStopUpgrade, leases, scanPeers, restored, replaced, appliedLog, users, keySamples },
  ...{ crashes, retries, failovers, wrongClocks, expiryPolls, scans, rangeDeletes, greedyClients },
  ...{ transactions, crossGroup, expiries, locks, watches, viewSchedules, stoppedClocks },
  ...{ emptiedReplicas, repairChecks, corruption, wipedDisks, keylessJoins, fullDisks, ioErrors, lastingFaults },
  ...{ membership, zones, manyNodes, workers, splits, scanIndexes, impairedNodes },
  ...{ replicationFactor, leaderPlacement, views, failoverTimes, slowFollowers, largeCopies, ageing },
  ...{ health, backups, recovery },
};
