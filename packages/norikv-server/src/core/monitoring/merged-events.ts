import type { ClusterReport, Incident } from '../../ports/insight.js';

/** A history entry and the nodes that reported it. */
export interface Told extends Incident {
  readonly nodeIds: readonly string[];
}

/** Identical messages from different nodes within this time describe the same event. */
const APART_MS = 5000;

/** Merges the event histories of all nodes into one timeline, with one line for an event that several nodes saw. */
export class ToldIncidents {
  readonly #told = new Map<string, { readonly nodeId: string; readonly incident: Incident }>();

  /**
   * Adds a report's events and returns the timeline, newest first.
   * @param isWhole the report is complete and replaces all earlier ones
   */
  take({ nodes }: ClusterReport, isWhole: boolean, oldestMs = 0): Told[] {
    if (isWhole) this.#told.clear();
    for (const { nodeId, report } of nodes) {
      for (const incident of report?.incidents ?? []) this.#told.set(`${nodeId} ${incident.id}`, { nodeId, incident });
    }
    for (const [id, { incident }] of this.#told) if (incident.lastMs < oldestMs) this.#told.delete(id);
    const told: Told[] = [];
    const latest = new Map<string, number>();
    for (const { nodeId, incident } of [...this.#told.values()].sort((a, b) => a.incident.atMs - b.incident.atMs)) {
      const at = latest.get(incident.message);
      const before = at === undefined ? undefined : told[at]!;
      if (before !== undefined && !before.nodeIds.includes(nodeId) && incident.atMs - before.atMs < APART_MS) {
        const lastMs = Math.max(before.lastMs, incident.lastMs);
        told[at!] = { ...before, lastMs, nodeIds: [...before.nodeIds, nodeId].sort() };
      } else latest.set(incident.message, told.push({ ...incident, nodeIds: [nodeId] }) - 1);
    }
    return told.reverse();
  }
}
