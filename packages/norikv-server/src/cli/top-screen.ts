// Renders the screen of `norikv top`.
import { summarize } from '../core/health/reports/cluster-summary.js';
import { rolesOf } from '../core/health/reports/group-summary.js';
import type { MergedEvent } from '../core/health/reports/merged-events.js';
import type { ClusterNode, ClusterReport } from '../ports/monitoring.js';
import { formatTable, singleLine } from './output.js';
import { formatBytes, formatDuration } from './units.js';

export interface Screen {
  readonly columns: number;
  readonly rows: number;
  readonly hasColors: boolean;
}

const HEADER = [
  'NODE',
  'STATE',
  'CPU',
  'MEMORY',
  'READS/S',
  'WRITES/S',
  'FAILED/S',
  'READ P99',
  'WRITE P99',
  'FSYNC',
  'LEADS',
  'DISK FREE',
];
const RED = 31;
const YELLOW = 33;
const GREEN = 32;
const BOLD = 1;
const DIM = 2;
const COLOR_OF = { good: GREEN, warn: YELLOW, bad: RED } as const;

const ms = (value: number): string => (value === 0 ? '-' : `${value >= 10 ? Math.round(value) : value.toFixed(1)} ms`);
const clock = (atMs: number): string => new Date(atMs).toLocaleTimeString('en-GB');

const stateOf = ({ state, leaving, report, workers }: ClusterNode): string => {
  if (state === 'dead' || state === 'left') return 'down';
  if (report === undefined) return state === 'alive' ? 'no report' : 'unreachable';
  const count = workers === undefined ? '' : `, ${workers.length} workers`;
  return `${report.ready ? 'ready' : 'not ready'}${leaving ? ', leaving' : ''}${count}`;
};

const rowOf = (node: ClusterNode, leads: number): string[] => {
  const latest = node.report?.latest;
  if (latest === undefined) return [node.nodeId, stateOf(node), ...HEADER.slice(2).map(() => '-')];
  return [
    node.nodeId,
    stateOf(node),
    `${Math.round(100 * latest.cpu)} %`,
    formatBytes(latest.memoryBytes),
    ...[latest.gets + latest.scans, latest.puts + latest.deletes, latest.failures].map((rate) =>
      String(Math.round(rate)),
    ),
    ms(latest.getP99Ms),
    ms(latest.putP99Ms),
    ms(latest.syncMs),
    String(leads),
    formatBytes(latest.diskFreeBytes),
  ];
};

/** Returns the lines that fit on the screen. @param incidents newest first */
export const topScreen = (report: ClusterReport, incidents: readonly MergedEvent[], screen: Screen): string[] => {
  const paint = (text: string, ...codes: number[]): string =>
    screen.hasColors ? `\u001B[${codes.join(';')}m${text}\u001B[0m` : text;
  const cut = (text: string): string => {
    const line = singleLine(text);
    return line.length > screen.columns ? `${line.slice(0, screen.columns - 1)}…` : line;
  };
  const { problems, nodes, groups } = report;
  const { mood, headline, service } = summarize(report);
  const verdict = paint(`NoriKV: ${headline[0]!.toLowerCase()}${headline.slice(1)}`, BOLD, COLOR_OF[mood]);
  const lines = [
    `${verdict}  ${cut(`${service} ${clock(report.atMs)}, via ${report.nodeId}`)}`,
    '',
    ...formatTable([HEADER, ...nodes.map((node, position) => rowOf(node, rolesOf(groups, position).leads))])
      .trimEnd()
      .split('\n')
      .map((line, at) => (at === 0 ? paint(cut(line), DIM) : cut(line))),
    '',
  ];
  for (const { isCritical, sinceMs, message, advice } of problems) {
    lines.push(
      paint(
        cut(`${clock(sinceMs)} (${formatDuration(Math.max(0, report.atMs - sinceMs))})  ${message}`),
        isCritical ? RED : YELLOW,
      ),
    );
    if (advice !== '') lines.push(cut(`  ${advice}`));
  }
  if (problems.length > 0) lines.push('');
  for (const { atMs, nodeIds, message } of incidents)
    lines.push(cut(`${clock(atMs)}  ${nodeIds.join(', ')}  ${message}`));
  return lines.slice(0, screen.rows);
};
