// What the nodes of a cluster find wrong, as one list: nodes say the same of each other, and "this node" of themselves.
import type { Problem } from '../../ports/health.js';

/** The message of a node about itself, for who reads it elsewhere. */
export const named = (message: string, nodeId: string): string =>
  message.replaceAll('This node', `Node ${nodeId}`).replaceAll('this node', `node ${nodeId}`);

/** The worst first, then what has lasted for longest. @param found by node */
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
