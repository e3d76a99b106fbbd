// Merges the problems that several nodes report into one list.
import type { Problem } from '../../ports/health.js';

/** Replaces "this node" in a message with the node's ID, for a cluster-wide list. */
export const named = (message: string, nodeId: string): string =>
  message.replaceAll('This node', `Node ${nodeId}`).replaceAll('this node', `node ${nodeId}`);

/** Removes duplicates, and sorts critical problems first, then oldest first. @param found problems by node ID */
export const mergeProblems = (found: Iterable<readonly [string, readonly Problem[]]>): Problem[] => {
  const merged = new Map<string, Problem>();
  for (const [nodeId, problems] of found) {
    for (const problem of problems) {
      const message = named(problem.message, nodeId);
      const known = merged.get(message);
      if (known !== undefined && known.sinceMs <= problem.sinceMs) continue;
      merged.set(message, { ...problem, message, advice: named(problem.advice, nodeId) });
    }
  }
  return [...merged.values()].sort(
    (a, b) => Number(b.isCritical) - Number(a.isCritical) || a.sinceMs - b.sinceMs || (a.message < b.message ? -1 : 1),
  );
};
