// Merges the problems and events of several nodes into cluster-wide lists.
import type { ClusterReport, HistoryEntry, Problem } from '../../ports/monitoring.js';

/** Replaces "this node" in a message with the node's ID, for a cluster-wide list. */
export const withNodeId = (message: string, nodeId: string): string =>
  message.replaceAll('This node', `Node ${nodeId}`).replaceAll('this node', `node ${nodeId}`);

/** Removes duplicates, and sorts critical problems first, then oldest first. @param found problems by node ID */
export const mergeProblems = (found: Iterable<readonly [string, readonly Problem[]]>): Problem[] => {
  const merged = new Map<string, Problem>();
  for (const [nodeId, problems] of found) {
    for (const problem of problems) {
      const message = withNodeId(problem.message, nodeId);
      const known = merged.get(message);
      if (known !== undefined && known.sinceMs <= problem.sinceMs) continue;
      merged.set(message, { ...problem, message, advice: withNodeId(problem.advice, nodeId) });
    }
  }
  return [...merged.values()].sort(
    (a, b) => Number(b.isCritical) - Number(a.isCritical) || a.sinceMs - b.sinceMs || (a.message < b.message ? -1 : 1),
  );
};

/** A history entry and the nodes that reported it. */
export interface MergedEvent extends HistoryEntry {
  readonly nodeIds: readonly string[];
}

/** Identical messages from different nodes within this time describe the same event. */
const SAME_EVENT_MS = 5000;

/** Merges the event histories of all nodes into one timeline, with one line for an event that several nodes saw. */
export class MergedEvents {
  readonly #entries = new Map<string, { readonly nodeId: string; readonly incident: HistoryEntry }>();

  /**
   * Adds a report's events and returns the timeline, newest first.
   * @param isWhole the report is complete and replaces all earlier ones
   */
  take({ nodes }: ClusterReport, isWhole: boolean, oldestMs = 0): MergedEvent[] {
    if (isWhole) this.#entries.clear();
    for (const { nodeId, report } of nodes) {
      for (const incident of report?.incidents ?? [])
        this.#entries.set(`${nodeId} ${incident.id}`, { nodeId, incident });
    }
    for (const [id, { incident }] of this.#entries) if (incident.lastMs < oldestMs) this.#entries.delete(id);
    const entries: MergedEvent[] = [];
    const latest = new Map<string, number>();
    for (const { nodeId, incident } of [...this.#entries.values()].sort((a, b) => a.incident.atMs - b.incident.atMs)) {
      const at = latest.get(incident.message);
      const before = at === undefined ? undefined : entries[at]!;
      if (before !== undefined && !before.nodeIds.includes(nodeId) && incident.atMs - before.atMs < SAME_EVENT_MS) {
        const lastMs = Math.max(before.lastMs, incident.lastMs);
        entries[at!] = { ...before, lastMs, nodeIds: [...before.nodeIds, nodeId].sort() };
      } else latest.set(incident.message, entries.push({ ...incident, nodeIds: [nodeId] }) - 1);
    }
    return entries.reverse();
  }
}
