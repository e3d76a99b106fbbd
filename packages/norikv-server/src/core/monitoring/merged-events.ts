// The last hour as one story: what several nodes tell alike is one line.
import type { ClusterReport, Incident } from '../../ports/insight.js';

/** An incident, and who tells of it. */
export interface Told extends Incident {
  readonly nodeIds: readonly string[];
}

/** Nodes notice the same thing so far apart. */
const APART_MS = 5000;

/** Gathers what reports tell, frame after frame. */
export class ToldIncidents {
  readonly #told = new Map<string, { readonly nodeId: string; readonly incident: Incident }>();

  /** @param isWhole nothing from before counts any more @returns newest first */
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
