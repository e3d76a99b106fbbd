// What `norikv recover` prints. The length depends on the number of nodes, and not on the number of groups.
import { type GroupPlan, groupsFrom, type RecoveryPlan } from '../../backup/recover/plan.js';
import type { Cancellation } from '../../backup/recover/recover.js';
import type { BackupSummary } from '../../backup/repository/backup.js';
import { distinctHosts, hostOf, wholeHosts } from '../../domain/cluster/hosts.js';
import { formatTime } from '../backup/time.js';
import { formatTable } from '../output.js';
import { formatBytes } from '../units.js';

const RANGES_SHOWN_MAX = 12;

/** Ascending numbers as `1-4, 7, 9-10`, cut short if there are many ranges. */
const formatRanges = (numbers: readonly number[]): string => {
  const ranges: [first: number, last: number][] = [];
  for (const number of numbers) {
    const range = ranges.at(-1);
    if (range?.[1] === number - 1) range[1] = number;
    else ranges.push([number, number]);
  }
  const shown = ranges.slice(0, RANGES_SHOWN_MAX).map(([first, last]) => (first === last ? first : `${first}-${last}`));
  return shown.join(', ') + (ranges.length > RANGES_SHOWN_MAX ? ', ... (-o json lists all)' : '');
};

const sourceOf = ({ origin, hasQuorum }: GroupPlan, latest: BackupSummary | undefined): string => {
  if (origin.kind === 'replica') return `node ${hostOf(origin.nodeId)}`;
  if (origin.kind === 'backup') return `backup ${latest!.id}`;
  if (origin.kind === 'missing') return 'none left';
  return hasQuorum ? 'never used' : 'empty on the survivors';
};

const groupTable = ({ groups, latest }: RecoveryPlan): string => {
  const rows = new Map<string, number[]>();
  for (const each of groups.toSorted((a, b) => Number(a.hasQuorum) - Number(b.hasQuorum))) {
    const key = `${each.hasQuorum ? 'intact' : 'lost'}\t${sourceOf(each, latest)}`;
    rows.set(key, [...(rows.get(key) ?? []), each.group]);
  }
  const cells = Array.from(rows, ([key, ids]) => [...key.split('\t'), String(ids.length), formatRanges(ids)]);
  return formatTable([['QUORUM', 'SOURCE', 'COUNT', 'RAFT GROUPS'], ...cells]);
};

/** What the restored cluster may lack. */
const warningsOf = (plan: RecoveryPlan): string[] => {
  const { groups, latest, hasMetaQuorum } = plan;
  const warnings: string[] = [];
  if (plan.abandoned !== undefined) {
    warnings.push(`Backup ${plan.abandoned.id} is not used: the survivors have another history, as after a rollback.`);
  }
  if (groups.some(({ hasQuorum }) => !hasQuorum)) {
    warnings.push(
      'In each group that lost its quorum, acknowledged writes may be missing, and writes that failed may appear.',
      'Groups may disagree: a write can be present although an earlier one, in another group, is missing.',
    );
  }
  const damaged = groups.flatMap(({ group, hasQuorum }) => (hasQuorum ? [] : group));
  if (damaged.length > 0 && plan.layout.groupCount > 1) {
    warnings.push(
      `A transaction over several groups may be applied in part if it wrote to any of ${formatRanges(damaged)}. ` +
        'norikv restore lists those that it can detect.',
    );
  }
  if (groupsFrom(plan, 'backup').length > 0) {
    // An earlier recovery has taken such groups from a backup before it, so its own time says nothing about them.
    const age = latest!.kind === 'recovery' ? 'the backup that it was based on' : formatTime(latest!.timeMs);
    warnings.push(`The groups from backup ${latest!.id} lack all writes after ${age}.`);
  }
  if (groups.some(({ origin, hasQuorum }) => origin.kind === 'unused' && !hasQuorum)) {
    warnings.push('The groups that are empty on the survivors were never used, or only while those were cut off.');
  }
  if (groupsFrom(plan, 'missing').length > 0) warnings.push('The groups with no source left lose all their keys.');
  if (!hasMetaQuorum && plan.users.table.revision > 0) {
    warnings.push('The latest changes of users may be missing, so a dropped token may be valid again.');
  }
  return warnings;
};

/** The plan's members as the operator knows them: by node, unless a node has lost only some of its workers. */
export const nodeNames = ({ lost, survivors }: RecoveryPlan): Pick<RecoveryPlan, 'lost' | 'survivors'> => ({
  lost: wholeHosts(lost, [...lost, ...survivors]),
  survivors: distinctHosts(survivors),
});

const describe = (plan: RecoveryPlan): string => {
  const { lost, survivors } = nodeNames(plan);
  const { layout, groups, hasMetaQuorum, users, latest } = plan;
  const damaged = groups.filter(({ hasQuorum }) => !hasQuorum).length;
  const userSource = users.nodeId === undefined ? `backup ${latest!.id}` : `node ${hostOf(users.nodeId)}`;
  return [
    `Cluster ${layout.clusterId}. Lost: ${lost.join(', ')}. Surviving: ${survivors.join(', ')}.`,
    `Quorum lost: ${damaged} of ${groups.length} Raft groups, ${hasMetaQuorum ? 'but not' : 'and'} the meta group.`,
    '',
    groupTable(plan),
    ...(users.table.revision === 0 ? [] : [`Users: ${users.table.users.size}, from ${userSource}.`]),
    ...warningsOf(plan),
    '',
  ].join('\n');
};

/** @param command the command line that carries the plan out */
export const describePlan = (plan: RecoveryPlan, command: string): string => {
  const lost = nodeNames(plan).lost.join(', ');
  const fenced = distinctHosts(plan.fenced).join(', ');
  return [
    describe(plan),
    `This is only the plan: nothing was changed. If you can bring back ${lost} with the data, do that.`,
    'Otherwise this command stops all writes, and stores the surviving data as a backup for norikv restore:',
    `  ${command}`,
    ...(fenced === ''
      ? []
      : [`An earlier run has fenced ${fenced}. To resume writes instead: norikv recover --cancel`]),
    '',
  ].join('\n');
};

const dataKeyFlagOf = ({ isSourceEncrypted }: RecoveryPlan): string =>
  isSourceEncrypted ? ' --data-encryption-key-file DATA_KEY_FILE' : '';

/** Restores into one node. @param source the destination and the flags for its keys, quoted for the shell */
export const restoreCommandOf = (plan: RecoveryPlan, { id }: BackupSummary, source: string): string =>
  `norikv restore ${source} --at ${id} --replace --node-id ${hostOf(plan.layout.nodeId)} --data-dir NEW_DIR` +
  dataKeyFlagOf(plan);

/** Plans a cluster with the nodes and workers of the former one. Its zones are not known here. */
export const planCommandOf = ({ layout: { members } }: RecoveryPlan, { id }: BackupSummary, source: string): string => {
  const nodes = distinctHosts(members).map((host) => {
    const workers = members.filter((member) => hostOf(member) === host).length;
    return workers === 1 ? host : `${host}:${workers}`;
  });
  return `norikv restore ${source} --at ${id} --replace --members ${nodes.join(',')} > plan.json`;
};

export const describeRecovery = (plan: RecoveryPlan, backup: BackupSummary, source: string): string => {
  const { lost, survivors } = nodeNames(plan);
  return [
    describe(plan),
    `Stored backup ${backup.id} (${formatBytes(backup.addedBytes)}). The survivors now refuse writes. To finish:`,
    `1. Stop ${survivors.join(', ')}, and make sure that ${lost.join(', ')} cannot start again.`,
    '   Keep the old data directories until you have checked the restored cluster.',
    '2. Write a plan for the new nodes. If they have zones, list them as ID=ZONE:',
    `     ${planCommandOf(plan, backup, source)}`,
    '3. Copy plan.json to every node, and restore its share into a new, empty directory:',
    `     norikv restore ${source} --plan plan.json --node-id ID --data-dir NEW_DIR${dataKeyFlagOf(plan)}`,
    ...(plan.isSourceEncrypted
      ? ["   DATA_KEY_FILE is the node's encryption-key-file. For a command, use --data-encryption-key-command."]
      : []),
    '4. Start all nodes as usual, but with --data-dir NEW_DIR.',
    '5. Back up the new cluster to the same destination.',
    'In place of steps 2 and 3, you can restore everything to one node, which the others then join empty:',
    `  ${restoreCommandOf(plan, backup, source)}`,
    'To resume writes in the old cluster instead, before step 4: norikv recover --cancel',
    '',
  ].join('\n');
};

export const planJson = (plan: RecoveryPlan): Record<string, unknown> => ({
  clusterId: plan.layout.clusterId,
  ...nodeNames(plan),
  fenced: plan.fenced,
  metaQuorum: plan.hasMetaQuorum,
  groups: plan.groups.map(({ group, hasQuorum, origin }) => ({
    group,
    quorum: hasQuorum,
    source: origin.kind,
    ...(origin.kind === 'replica' && { nodeId: origin.nodeId, last: origin.last }),
    ...(origin.kind === 'backup' && { backupId: plan.latest!.id }),
  })),
  users: { count: plan.users.table.users.size, revision: plan.users.table.revision },
  warnings: warningsOf(plan),
});

export const describeCancellation = ({ lifted, unreachable }: Cancellation): string =>
  [
    lifted.length === 0 ? 'No node that responds is fenced.' : `Lifted the fence of ${lifted.join(', ')}.`,
    ...(unreachable.length === 0
      ? []
      : [`No response from ${unreachable.join(', ')}. If a fenced node returns, run this command again.`]),
    '',
  ].join('\n');
