// Merges the problems and events of several nodes into cluster-wide lists.
import type { ClusterReport, HistoryEntry, Problem } from '../../ports/monitoring.js';

/** Replaces "this node" in a message with the node's ID, for a cluster-wide list. */
export const withNodeId = (message: string, nodeId: string): string =>
  message.replaceAll('This node', `Node ${nodeId}`).replaceAll('this node', `node ${nodeId}`);

/** Whether it describes planned work, not a fault. The advice of a split has its progress and the way to cancel it. */
export const isProgress = ({ code, advice }: Pick<Problem, 'code' | 'advice'>): boolean =>
  advice === '' || code === 'SPLIT_PLANNED' || code === 'SPLIT_RUNNING';

const bySeverity = (a: Problem, b: Problem): number =>
  Number(b.isCritical) - Number(a.isCritical) ||
  Number(isProgress(a)) - Number(isProgress(b)) ||
  a.sinceMs - b.sinceMs ||
  (a.message <= b.message ? -1 : 1);

/** Each node counts these groups at its own moment, so a list has only one node's figure. */
const GROUP_COUNTS: readonly string[] = ['NO_LEADER', 'FEW_COPIES'];

/** Equal for the reports of one problem. */
const identityOf = (code: string, message: string): string => (GROUP_COUNTS.includes(code) ? code : message);

/** Removes duplicates, and sorts critical problems first, then oldest first. @param found problems by node ID */
export const mergeProblems = (found: Iterable<readonly [string, readonly Problem[]]>): Problem[] => {
  const merged = new Map<string, Problem>();
  for (const [nodeId, problems] of found) {
    for (const problem of problems) {
      const message = withNodeId(problem.message, nodeId);
      const identity = identityOf(problem.code, message);
      const known = merged.get(identity);
      const named = { ...problem, message, advice: withNodeId(problem.advice, nodeId) };
      const worst = known !== undefined && bySeverity(known, named) <= 0 ? known : named;
      merged.set(identity, { ...worst, sinceMs: Math.min(problem.sinceMs, known?.sinceMs ?? problem.sinceMs) });
    }
  }
  return [...merged.values()].sort(bySeverity);
};

/** One problem that one or more nodes report. */
export interface ProblemGroup extends Problem {
  /** Identifies the group while the figures in its nodes' messages change. */
  readonly key: string;
  readonly nodeIds: readonly string[];
  /** What the other nodes say about themselves, whose figures may differ from those in `message`. */
  readonly otherMessages: readonly string[];
}

/**
 * Like {@link mergeProblems}, but also joins what several nodes report about themselves with the same code and advice.
 * A group has the message of its most severe problem, and the start of its oldest.
 */
export const groupProblems = (found: Iterable<readonly [string, readonly Problem[]]>): ProblemGroup[] => {
  const groups = new Map<string, [string, Problem[]][]>();
  for (const [nodeId, problems] of found) {
    for (const problem of problems) {
      const { code, message, advice } = problem;
      const key = `${code} ${withNodeId(message, nodeId) === message ? identityOf(code, message) : advice}`;
      groups.set(key, [...(groups.get(key) ?? []), [nodeId, [problem]]]);
    }
  }
  return Array.from(groups, ([key, members]): ProblemGroup => {
    const merged = mergeProblems(members);
    return {
      ...merged[0]!,
      key,
      sinceMs: Math.min(...merged.map(({ sinceMs }) => sinceMs)),
      nodeIds: [...new Set(members.map(([nodeId]) => nodeId))],
      otherMessages: merged.slice(1).map(({ message }) => message),
    };
  }).sort(bySeverity);
};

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
      const topic = OWN_EVENTS.test(incident.code ?? '') ? `${nodeId} ${incident.message}` : incident.message;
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
