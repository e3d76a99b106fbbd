// A node's problems are from its last sample, and its report is from the last poll. The cluster map is seconds newer.
import type { ClusterNode, Problem } from '../../ports/monitoring.js';
import { START_NODES } from './checks.js';

const runs = ({ state, report }: ClusterNode): boolean => state === 'alive' && report !== undefined;

const blamesRunningNodes = ({ code, message, advice }: Problem, nodes: readonly ClusterNode[]): boolean =>
  code === 'NODE_AWAY'
    ? nodes.some((node) => message.startsWith(`Node ${node.nodeId} `) && runs(node))
    : advice.startsWith(START_NODES) && nodes.every(runs);

/** Removes what the states of the nodes contradict, so that the sentences of one page agree. */
export const withoutOutdated = (nodes: readonly ClusterNode[]): ClusterNode[] => {
  const current = nodes.map((node): ClusterNode => {
    const { state, report } = node;
    if (report === undefined) return node;
    if (state === 'left' || state === 'dead') return { ...node, report: { ...report, reasons: [], problems: [] } };
    const problems = report.problems.filter((problem) => !blamesRunningNodes(problem, nodes));
    return { ...node, report: { ...report, problems } };
  });
  const lacksCopies = current.some(({ report }) => report?.problems.some(({ code }) => code === 'FEW_COPIES'));
  const isAnyNodeSafe = current.every(({ stopObstacles }) => stopObstacles?.length === 0);
  return lacksCopies && isAnyNodeSafe ? current.map((node) => ({ ...node, stopObstacles: undefined })) : current;
};
