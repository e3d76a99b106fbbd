// Derives the operational state from the nodes' reports: backups, security, feature level and safety of a stop. Nodes
// that are down or starting omit parts of it, and what is missing never counts as good.

import { describeTolerance } from '../src/core/health/reports/group-summary.js';
import { isOverdue } from '../src/ports/backup-status.js';
import type { ReportedModes } from '../src/ports/health.js';
import type { ClusterNode, ClusterReport } from '../src/ports/monitoring.js';
import { duration, plural } from './format.js';

export interface Indicator {
  readonly value: string;
  readonly note?: string | undefined;
  readonly mood?: 'good' | 'warn' | 'bad' | 'dim' | undefined;
}

type Nodes = readonly ClusterNode[];

const DAY_MS = 86_400_000;
const UNKNOWN: Indicator = { value: 'unknown', mood: 'dim' };

const idsOf = (nodes: Nodes): string => nodes.map(({ nodeId }) => nodeId).join(', ');

const utc = (atMs: number): string => `${new Date(atMs).toISOString().slice(0, -8).replace('T', ' ')} UTC`;

/** Names the nodes that the indicator does not cover. */
const without = (missing: Nodes, indicator: Indicator): Indicator => {
  if (missing.length === 0) return indicator;
  return { ...indicator, note: [indicator.note, `Not reported by ${idsOf(missing)}`].filter(Boolean).join('. ') };
};

/** Whether all nodes agree that there is no backup, and one of them expects backups. */
export const lacksBackup = ({ nodes }: ClusterReport): boolean =>
  nodes.every(({ report }) => report?.backup !== undefined && report.backup.timeMs === undefined) &&
  nodes.some(({ report }) => report?.backup?.maxAgeMs !== 0);

export const backupAge = (nodes: Nodes): Indicator => {
  if (nodes.length === 0) return UNKNOWN;
  const missing = nodes.filter(({ report }) => report?.backup === undefined);
  const [latest] = nodes
    .flatMap(({ report }) => (report?.backup?.timeMs === undefined ? [] : report.backup))
    .sort((a, b) => b.timeMs! - a.timeMs! || (b.ageMs ?? 0) - (a.ageMs ?? 0));
  if (latest === undefined)
    return without(missing, { value: missing.length > 0 ? 'none known' : 'never', mood: 'warn' });
  const note = utc(latest.timeMs!);
  if (latest.ageMs === undefined) return { value: 'in the future', note, mood: 'warn' };
  const value = `${duration(latest.ageMs)} ago`;
  return isOverdue(latest) ? without(missing, { value, note: `Overdue. ${note}`, mood: 'warn' }) : { value, note };
};

/** The first certificate of these nodes to expire. */
export const certificateExpiry = (nodes: Nodes, nowMs: number): Indicator => {
  if (nodes.length === 0) return UNKNOWN;
  const missing = nodes.filter(({ report }) => report === undefined || (report.security && !report.certificateExpiry));
  const [first] = nodes
    .flatMap(({ nodeId, report }) => {
      if (report?.certificateExpiry === undefined) return [];
      const { nodeMs, caMs = Number.POSITIVE_INFINITY } = report.certificateExpiry;
      return { atMs: Math.min(nodeMs, caMs), owner: caMs <= nodeMs ? `CA of ${nodeId}` : `Node ${nodeId}` };
    })
    .sort((a, b) => a.atMs - b.atMs);
  if (first === undefined) return without(missing, missing.length > 0 ? UNKNOWN : { value: 'no TLS', mood: 'dim' });
  const leftMs = first.atMs - nowMs;
  const note = `${first.owner}, ${utc(first.atMs)}`;
  if (leftMs < 0) return without(missing, { value: 'expired', note, mood: 'bad' });
  const isDue = nodes.some(({ report }) => report?.problems.some(({ code }) => code === 'CERTIFICATE_EXPIRES'));
  // Days are rounded down, as in the health problem.
  const value = `in ${duration(leftMs < 2 * DAY_MS ? leftMs : leftMs - (leftMs % DAY_MS))}`;
  return without(missing, { value, note, mood: isDue ? 'warn' : undefined });
};

export const securityMode = (nodes: Nodes, setting: keyof ReportedModes): Indicator => {
  const modeOf = ({ report }: ClusterNode): string | undefined => report && (report.security?.[setting] ?? 'off');
  const nodesWith = (mode: string | undefined): Nodes => nodes.filter((node) => modeOf(node) === mode);
  const modes = [...new Set(nodes.flatMap((node) => modeOf(node) ?? []))];
  const missing = nodesWith(undefined);
  if (modes.length === 0) return UNKNOWN;
  if (modes.length === 1)
    return without(missing, { value: modes[0]!, mood: modes[0] === 'require' ? undefined : 'warn' });
  const note = modes.map((mode) => `${mode} on ${idsOf(nodesWith(mode))}`).join('; ');
  return without(missing, { value: 'mixed', note, mood: 'warn' });
};

export const replicas = ({ nodes, groups, replicationFactor, failureTolerance = 0 }: ClusterReport): Indicator => {
  const pending = new Set(nodes.flatMap(({ report }) => report?.replication?.pendingGroups ?? [])).size;
  if (groups.length === 0) return UNKNOWN;
  const value = String(replicationFactor);
  const survived = `the cluster ${describeTolerance(failureTolerance)} so far`;
  if (pending > 0)
    return { value, note: `Changing in ${pending} of ${plural(groups.length, 'group')}; ${survived}`, mood: 'warn' };
  return {
    value,
    note: nodes.length < replicationFactor ? `The cluster has only ${plural(nodes.length, 'node')}` : undefined,
  };
};

export const leaders = ({ nodeId, nodes, groups }: ClusterReport): Indicator => {
  const zones = nodes.find((node) => node.nodeId === nodeId)?.report?.replication?.leaderZones ?? [];
  const note = zones.length === 0 ? undefined : `Preferred zones: ${zones.join(', ')}`;
  if (groups.length === 0) return UNKNOWN;
  const leading = nodes.filter((_, at) => groups.some(({ leader }) => leader === at));
  if (leading.length === 0) return { value: 'none', note, mood: 'bad' };
  return { value: leading.length === 1 ? idsOf(leading) : plural(leading.length, 'node'), note };
};

/** The level is replicated, so the serving node's report suffices. */
export const featureLevel = ({ nodeId, nodes }: ClusterReport): Indicator => {
  const level = nodes.find((node) => node.nodeId === nodeId)?.report?.featureLevel;
  if (level === undefined) return UNKNOWN;
  const { current, supported, heldAt } = level;
  const hold = heldAt === 0 ? 'Not held' : `Held at ${heldAt}`;
  return { value: String(current), note: supported > current ? `${hold}. All nodes support ${supported}` : hold };
};

export const nodeSafeToStop = ({ stopObstacles }: ClusterNode, isLive: boolean): Indicator => {
  if (!isLive || stopObstacles === undefined) return UNKNOWN;
  if (stopObstacles.length === 0) return { value: 'yes', mood: 'good' };
  return { value: 'no', note: stopObstacles.join(' '), mood: 'bad' };
};

export const safeToStop = (nodes: Nodes, isLive: boolean): Indicator => {
  if (!isLive || nodes.every(({ stopObstacles }) => stopObstacles === undefined)) return UNKNOWN;
  const safe = nodes.filter(({ stopObstacles }) => stopObstacles?.length === 0);
  const value = `${safe.length} of ${nodes.length}`;
  if (safe.length === nodes.length) return { value, note: 'One node at a time' };
  return { value, note: safe.length === 0 ? 'See the Nodes view' : `One at a time: ${idsOf(safe)}`, mood: 'warn' };
};
