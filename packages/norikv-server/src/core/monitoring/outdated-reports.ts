// A node's problems are from its last sample, and its report is from the last poll. The cluster map is newer.
import type { ClusterNode, Problem } from '../../ports/monitoring.js';

/** Omits the problems that blame the absence of nodes, if none of those nodes is away any more. */
export const stillHolding = (problems: readonly Problem[], away: readonly string[]): Problem[] =>
  problems.filter(({ awayNodes }) => awayNodes?.some((nodeId) => away.includes(nodeId)) ?? true);

/** Removes what the states of the nodes contradict, so that the sentences of one page agree. */
export const withoutOutdated = (nodes: readonly ClusterNode[]): ClusterNode[] => {
  const away = nodes.flatMap(({ nodeId, state, report }) => (state === 'alive' && report !== undefined ? [] : nodeId));
  const hasSplit = nodes.some(({ report }) => report?.split?.phase === 'restarting' || report?.split?.phase === 'done');
  const current = nodes.map((node): ClusterNode => {
    const { state, report } = node;
    if (report === undefined) return node;
    if (state === 'left' || state === 'dead') return { ...node, report: { ...report, reasons: [], problems: [] } };
    const problems = stillHolding(report.problems, away).filter(({ code }) => !hasSplit || code !== 'SPLIT_RUNNING');
    return { ...node, report: { ...report, problems } };
  });
  const lacksCopies = current.some(({ report }) => report?.problems.some(({ code }) => code === 'FEW_COPIES'));
  const isEachSafeToStop = current.every(({ stopObstacles }) => stopObstacles?.length === 0);
  return lacksCopies && isEachSafeToStop ? current.map((node) => ({ ...node, stopObstacles: undefined })) : current;
};
