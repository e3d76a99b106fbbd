// Merges the events of several nodes into one timeline.
import type { ClusterReport, HistoryEntry } from '../../../ports/monitoring.js';

/** A history entry and the nodes that reported it. */
export interface MergedEvent extends HistoryEntry {
  readonly nodeIds: readonly string[];
}

/** Identical messages from different nodes within this time describe the same event. */
const SAME_EVENT_MS = 5000;
/** These messages are about the node that reports them. */
const OWN_EVENTS = /^(raft|node)\./;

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
      const { code = '', problemId, message } = incident;
      const topic = problemId ?? (OWN_EVENTS.test(code) ? `${nodeId} ${message}` : message);
      const at = latest.get(topic);
      const before = at === undefined ? undefined : entries[at]!;
      // Further workers have negative IDs, and repeat what their main worker saw.
      const isWitness = !before?.nodeIds.includes(nodeId) || incident.id < 0 || before.id < 0;
      if (before !== undefined && isWitness && incident.atMs - before.atMs < SAME_EVENT_MS) {
        const lastMs = Math.max(before.lastMs, incident.lastMs);
        entries[at!] = {
          ...before,
          lastMs,
          ...(before.hasEnded && !incident.hasEnded && { hasEnded: false }),
          nodeIds: [...new Set([...before.nodeIds, nodeId])].sort(),
        };
      } else latest.set(topic, entries.push({ ...incident, nodeIds: [nodeId] }) - 1);
    }
    return entries.reverse();
  }
}
