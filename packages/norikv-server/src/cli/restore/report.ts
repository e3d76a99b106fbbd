// What `norikv restore` prints.
import type { Backup } from '../../backup/repository/backup.js';
import { workersOf } from '../../backup/restore/initial-cluster.js';
import { PLAN_LIFETIME_MS, type RestorePlan, replacedBy } from '../../backup/restore/plan.js';
import { clusterIdOf, encodePlan } from '../../backup/restore/plan-file.js';
import type { DoubtfulTxn } from '../../backup/restore/prepared-txns.js';
import type { Replacement, UndoneRestore } from '../../backup/restore/replacement.js';
import { Share } from '../../backup/restore/share.js';
import { displayKey } from '../../domain/display-text.js';
import type { BackupOrigin } from '../backup/reader.js';
import { formatTime, qualifiedId } from '../backup/time.js';
import { formatTable, type OutputFormat, writeResult } from '../output.js';
import { formatBytes } from '../units.js';
import type { DirectoryState } from './dry-run.js';

/** The result, as `-o json` prints it. */
interface Restored {
  readonly backup: string;
  readonly time: string;
  readonly dataDir: string;
  readonly nodeId: string;
  readonly clusterId: string;
  /** Null for a copy. */
  readonly replacesClusterId: string | null;
  readonly members: readonly string[];
  readonly groups: number;
  /** The number of groups in this node's share. */
  readonly replicas: number;
  readonly backupGroups: number;
  readonly bytes: number;
  readonly users: number;
  /** The backup that the users are from. Null for a copy without users. */
  readonly usersBackup: string | null;
  readonly startCommand: string;
  /** Only for a recovery that has any. */
  readonly doubtfulTransactions?: readonly Doubt[];
}

/** A {@link DoubtfulTxn}, with its keys as text. */
type Doubt = Omit<DoubtfulTxn, 'keys'> & { readonly keys?: readonly string[] };

const DOUBTS_SHOWN_MAX = 20;
const KEYS_SHOWN_MAX = 3;

export interface Outcome {
  readonly restored: Restored;
  readonly ownerNote: string | undefined;
  readonly isDefaultId: boolean;
}

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

/** @param source the destination and the flags for its keys, quoted for the shell */
export const describePlan = (plan: RestorePlan, backup: Backup, source: string): string => {
  const { members, groups, createdAtMs } = plan;
  const rows = members.map((member) => {
    const share = new Share(backup, plan, workersOf(member));
    const counts = [member.workers, share.groups.length].map(String);
    return [member.id, member.zone || '-', ...counts, formatBytes(share.neededBytes)];
  });
  const workers = members.flatMap(workersOf).length;
  return [
    `Planned cluster ${clusterIdOf(plan)} from backup ${backup.id} of ${formatTime(backup.timeMs)}, ` +
      `with ${counted(groups.length, 'Raft group')}. Nothing is restored yet.`,
    formatTable([['NODE', 'ZONE', 'WORKERS', 'GROUPS', 'FREE SPACE NEEDED'], ...rows]).trimEnd(),
    ...(groups.length === backup.groupCount
      ? []
      : ['In another number of groups, the keys can need much more space. --dry-run on a node measures its share.']),
    ...(workers > groups.length && !plan.hasDefaultGroup
      ? [`Only ${groups.length} of ${workers} workers can lead: see --replication-groups.`]
      : []),
    `Save the plan as plan.json, copy that file to every node, and run this there before ` +
      `${formatTime(createdAtMs + PLAN_LIFETIME_MS)}:`,
    `  norikv restore ${source} --plan plan.json --node-id ID --data-dir DIR` +
      (backup.isSourceEncrypted ? ' --data-encryption-key-file DATA_KEY_FILE' : ''),
  ].join('\n');
};

/** Undefined if a restore with this factor keeps that of the backup's cluster. */
export const fallbackOf = ({ replicationFactor: wanted = 0 }: Backup, replicationFactor: number): string | undefined =>
  replicationFactor >= wanted
    ? undefined
    : `The backup's cluster had ${wanted} replicas, but this one gets ${replicationFactor}. Five need five nodes, and ` +
      'zones that hold at most two each. Once the cluster has those, run norikv replicas 5.';

export const warningOf = ({ clusterId, latest }: UndoneRestore): string =>
  `WARNING: This goes back behind the restore that created cluster ${clusterId}. ` +
  (latest === null ? 'If that one has accepted writes, no backup here has them.' : `Its latest backup is ${latest}.`);

/** The result of `--dry-run` with `--members`. */
export const writePlanCheck = (
  output: OutputFormat,
  plan: RestorePlan,
  backup: Backup,
  { backups, selected }: BackupOrigin,
  replacement: Replacement | undefined,
): Promise<void> => {
  const time = formatTime(backup.timeMs);
  const at = qualifiedId(selected);
  const replacesClusterId = replacedBy(plan);
  return writeResult(output, {
    json: {
      dryRun: true,
      backup: backup.id,
      time,
      backupClusterId: backup.clusterId,
      backupGroups: backup.groupCount,
      groups: plan.groups.length,
      replicationWarning: fallbackOf(backup, plan.groups[0]!.length),
      at,
      isLatest: selected === backups.at(-1),
      replacesClusterId,
      behind: replacement?.behind ?? [],
      clusterId: clusterIdOf(plan),
      plan: encodePlan(plan),
    },
    table: { BACKUP: backup.id, TIME: time, CLUSTER: backup.clusterId, REPLACES: replacesClusterId ?? '-' },
    plain:
      `Backup ${backup.id} of ${time} is whole. The new cluster would ` +
      `${replacesClusterId === null ? 'be separate from' : 'replace'} cluster ${replacesClusterId ?? backup.clusterId}. ` +
      `Nothing was changed. To plan the restore of this backup, give --at ${at} in place of --dry-run.`,
  });
};

type NodeCheck = DirectoryState & Pick<Restored, 'backup' | 'time' | 'nodeId' | 'dataDir' | 'clusterId'>;

/** The result of `--dry-run` for one node. */
export const writeNodeCheck = (output: OutputFormat, check: NodeCheck): Promise<void> => {
  const { backup, time, nodeId, dataDir, state, existing, fitsBeside } = check;
  const needed = formatBytes(check.neededBytes);
  const free = formatBytes(check.freeBytes);
  const owner = existing?.clusterId ? `node ${existing.nodeId} of cluster ${existing.clusterId}` : 'other files';
  const remedy = fitsBeside ? 'must be moved away first' : 'must be deleted or moved to another disk first';
  const lines = [
    `Node ${nodeId} can be restored from backup ${backup} of ${time}. It needs ${needed}, and ${free} is free.`,
    ...(existing === null ? [] : [`${dataDir} holds ${formatBytes(existing.bytes)} of ${owner}, which ${remedy}.`]),
  ];
  return writeResult(output, {
    json: { dryRun: true, ...check },
    table: { BACKUP: backup, TIME: time, NODE: nodeId, DIRECTORY: state, NEEDED: needed, FREE: free },
    plain: `${state === 'restored' ? `${dataDir} already holds node ${nodeId} of this plan.` : lines.join('\n')} Nothing was changed.`,
  });
};

export const doubtOf = (txn: DoubtfulTxn): Doubt =>
  txn.kind === 'undecided' ? { ...txn, keys: txn.keys.map(displayKey) } : txn;

const describeDoubt = ({ home, group, keys }: Doubt): string => {
  if (keys === undefined) return `  Committed in Raft group ${home}, but its writes to group ${group} are lost.`;
  const shown = keys.slice(0, KEYS_SHOWN_MAX).join(', ') + (keys.length > KEYS_SHOWN_MAX ? ', ...' : '');
  return `  Undecided in Raft group ${home}, so its writes to group ${group} were dropped: ${shown}`;
};

const describeDoubts = (doubts: readonly Doubt[]): string =>
  [
    'These transactions may be applied in part. An undecided one is safe if its deciding group kept its quorum:',
    ...doubts.slice(0, DOUBTS_SHOWN_MAX).map(describeDoubt),
    ...(doubts.length > DOUBTS_SHOWN_MAX
      ? [`  ... and ${doubts.length - DOUBTS_SHOWN_MAX} more (-o json lists all)`]
      : []),
  ].join('\n');

const describe = ({ restored, ownerNote, isDefaultId }: Outcome): string => {
  const { backup, time, dataDir, nodeId, clusterId, replacesClusterId, members, groups, bytes, users } = restored;
  const isAlone = members.length === 1;
  return [
    `Restored backup ${backup} of ${time} to ${dataDir}: ${formatBytes(bytes)} in ` +
      `${isAlone ? '' : `${restored.replicas} of `}${counted(groups, 'Raft group')}, and ${counted(users, 'user')}.`,
    `Node ${nodeId} is ${isAlone ? 'the only member' : `one of ${members.length} members`} of the new cluster ${clusterId}.`,
    isDefaultId ? `${nodeId} is the default ID. For a node with another ID, restore again with --node-id.` : undefined,
    replacesClusterId === null
      ? "It is separate from the backup's cluster, whose running clients refuse it until they are restarted."
      : `It replaces cluster ${replacesClusterId}. Stop all nodes of that cluster first.`,
    users === 0 ? undefined : `The users are those of backup ${restored.usersBackup}. Repeat any later revocation.`,
    restored.doubtfulTransactions && describeDoubts(restored.doubtfulTransactions),
    replacesClusterId === null
      ? "Backups of the new cluster need a new destination: this one stays with the backup's cluster."
      : 'Its backups continue in this destination. Take one as soon as it serves.',
    ownerNote,
    isAlone
      ? 'Start the node, and then any other nodes with empty data directories:'
      : 'Restore the other members from the same plan file. Then start all, with their gossip addresses in --join:',
    `  ${restored.startCommand}`,
  ]
    .filter((line) => line !== undefined)
    .join('\n');
};

export const writeOutcome = (output: OutputFormat, outcome: Outcome): Promise<void> => {
  const { backup, time, nodeId, clusterId, groups, bytes, users } = outcome.restored;
  return writeResult(output, {
    json: outcome.restored,
    table: {
      BACKUP: backup,
      TIME: time,
      NODE: nodeId,
      CLUSTER: clusterId,
      GROUPS: String(groups),
      SIZE: formatBytes(bytes),
      USERS: String(users),
    },
    plain: describe(outcome),
  });
};
