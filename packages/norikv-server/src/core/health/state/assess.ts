import { hostOf, type MemberId, onHostOf } from '../../../domain/cluster/hosts.js';
import { FAILOVER_MS } from '../../../domain/timing.js';
import type { Severity } from '../../../ports/monitoring.js';
import type { ClusterFacts } from './cluster-facts.js';
import { followMembers, isCatchingUp } from './member-history.js';
import { consequencesOf, type Finding, isKnown, keyOf, LINGERING, peerOf, ruleOf } from './problem-kinds.js';
import { type Evidence, verdictsOn } from './verdicts.js';
import { VoterCounts } from './voter-counts.js';

/** How long a condition must last before it is a problem. */
export const PENDING_MS = FAILOVER_MS;
/** For this long after its start, a node that is not ready takes running nodes for unreachable. A slow one does so for longer. */
const STARTING_MS = 10_000;

export interface AssessedProblem {
  /** Equal on all members, for as long as the problem lasts. */
  readonly id: string;
  readonly finding: Finding;
  /** The members that report it, beginning with the one whose figures it has. Empty for a verdict. */
  readonly reporters: readonly MemberId[];
  readonly sinceMs: number;
  readonly severity: Severity;
  /** The problem that explains this one. */
  readonly cause?: AssessedProblem | undefined;
}

interface Start {
  readonly atMs: number;
  readonly monotonicMs: number;
  readonly isConfirmed: boolean;
}

export interface ClusterState extends Evidence {
  /** Most severe first, then oldest first. */
  readonly problems: readonly AssessedProblem[];
  /** Of each verdict, including those that are too young to be problems. */
  readonly starts: ReadonlyMap<string, Start>;
  /** When each of the lingering problems last had a cause. */
  readonly explainedMs: ReadonlyMap<string, number>;
  readonly firstMs: number;
  readonly isStarting: boolean;
}

interface Candidate extends AssessedProblem {
  readonly reporters: MemberId[];
  readonly blamed: MemberId[];
  severity: Severity;
  cause?: Candidate | undefined;
  isConfirmed: boolean;
}

const SEVERITIES: readonly Severity[] = ['notice', 'planned', 'warning', 'critical'];

const rankOf = ({ severity }: AssessedProblem): number => SEVERITIES.indexOf(severity);

const severityOf = (finding: Finding, lastedMs: number): Severity => {
  const { severity = 'warning' } = ruleOf(finding);
  return typeof severity === 'string' ? severity : severity(finding, lastedMs);
};

/** The members' own findings, each once. */
const reported = ({ reports, viewer, nodes, atMs }: ClusterFacts): Candidate[] => {
  const found = new Map<string, Candidate>();
  const members = nodes.map(({ nodeId }) => nodeId);
  const gone = nodes.flatMap(({ nodeId, state }) => (state === 'left' || state === 'dead' ? nodeId : []));
  for (const member of new Set([viewer, ...members.filter((id) => !gone.includes(id))])) {
    for (const finding of reports.get(member)?.findings?.filter(isKnown) ?? []) {
      const { scope } = ruleOf(finding);
      const id = keyOf(finding) + (scope === 'cluster' ? '' : `@${scope === 'host' ? hostOf(member) : member}`);
      const sinceMs = Math.min(atMs, finding.sinceMs);
      const severity = severityOf(finding, atMs - sinceMs);
      const problem = found.getOrInsert(id, {
        id,
        finding,
        reporters: [],
        blamed: [],
        sinceMs,
        severity,
        isConfirmed: true,
      });
      problem.reporters.push(member);
      problem.blamed.push(...(scope === 'host' ? onHostOf(member, members) : [peerOf(finding) ?? member]));
    }
  }
  return [...found.values()];
};

/**
 * Gives each consequence its cause. A consequence has one only if every member that it blames is explained. A fault
 * explains nothing worse than itself, and planned work makes its consequences planned too.
 */
const relate = (all: readonly Candidate[]): void => {
  const settled = new Set<Candidate>();
  const settle = (effect: Candidate): Candidate => {
    if (settled.has(effect)) return effect;
    settled.add(effect);
    const { kind } = effect.finding;
    const causesBy = (relation: 'explains' | 'explainsAll'): Candidate[] =>
      all
        .filter(({ finding }) => consequencesOf(finding, relation).includes(kind))
        .map(settle)
        .filter((cause) => cause.severity === 'planned' || rankOf(cause) >= rankOf(effect));
    const some = causesBy('explains').filter(({ blamed }) => blamed.some((id) => effect.blamed.includes(id)));
    const isExplained = effect.blamed.every((id) => some.some(({ blamed }) => blamed.includes(id)));
    // An election must not turn the problems that the cluster already has into a lost quorum.
    const general = causesBy('explainsAll').filter(({ isConfirmed }) => isConfirmed);
    [effect.cause] = [...general, ...(isExplained ? some : [])].sort((a, b) => rankOf(b) - rankOf(a));
    if (effect.cause?.severity === 'planned') effect.severity = 'planned';
    return effect;
  };
  for (const each of all) settle(each);
  // A cause is not kept waiting behind its consequence.
  for (const { isConfirmed, cause } of all) {
    for (let each = isConfirmed ? cause : undefined; each !== undefined; each = each.cause) each.isConfirmed = true;
  }
};

/**
 * Turns one set of facts into the cluster's state (rule 35). Every view shows this state, so no two statements come
 * from different moments. It reads no clock, and `before` is its only memory.
 *
 * 1. Count the spare voters of each group, and follow each member's progress.
 * 2. Derive the verdicts on the cluster from those. One is a problem once it has lasted, so that an election is none.
 * 3. Add what the members have found themselves.
 * 4. Relate consequences to their causes, so that an incident has one piece of advice.
 * 5. A consequence that outlasts its cause is a problem again only once it has lasted by itself.
 */
export const assess = (given: ClusterFacts, before?: ClusterState): ClusterState => {
  const { atMs, monotonicMs, reports, viewer } = given;
  // Gossip often suspects a slow member, whose peer links still work.
  const isLinked = (id: MemberId): boolean =>
    reports.has(id) && !reports.values().some((each) => each.unlinkedMembers?.includes(id));
  const nodes = given.nodes.map((node) =>
    node.state === 'suspect' && isLinked(node.nodeId) ? { ...node, state: 'alive' as const } : node,
  );
  const facts = { ...given, nodes };
  const evidence = { facts, counts: new VoterCounts(facts), members: followMembers(facts, before?.members) };
  const firstMs = before?.firstMs ?? monotonicMs;
  const { members } = evidence;
  const isSlow =
    isCatchingUp(members.get(viewer), monotonicMs) && members.values().every(({ stage }) => stage !== 'away');
  const isStarting = !reports.get(viewer)?.ready && (isSlow || monotonicMs - firstMs < STARTING_MS);
  const starts = new Map<string, Start>();
  const verdicts = verdictsOn(evidence).map(({ blamed, seenMs = Infinity, ...finding }): Candidate => {
    const id = keyOf(finding);
    const start = before?.starts.get(id) ?? { atMs, monotonicMs, isConfirmed: false };
    starts.set(id, start);
    const lastedMs = monotonicMs - start.monotonicMs;
    const isConfirmed = start.isConfirmed || (lastedMs >= PENDING_MS && !isStarting);
    const severity = severityOf(finding, Math.max(lastedMs, atMs - seenMs));
    return {
      id,
      finding,
      reporters: [],
      blamed: [...(blamed ?? [peerOf(finding) ?? viewer])],
      sinceMs: Math.min(start.atMs, seenMs),
      severity,
      isConfirmed,
    };
  });
  const all = [...verdicts, ...reported(facts)];
  relate(all);
  for (const { id, isConfirmed } of verdicts) starts.set(id, { ...starts.get(id)!, isConfirmed });
  const explainedMs = new Map(before?.explainedMs.entries().filter(([, ms]) => monotonicMs - ms < PENDING_MS));
  for (const { id, finding, cause } of all) {
    if (cause !== undefined && LINGERING.includes(finding.kind)) explainedMs.set(id, monotonicMs);
  }
  const isShown = ({ id, isConfirmed, cause }: Candidate): boolean =>
    isConfirmed && (cause === undefined ? !explainedMs.has(id) : isShown(cause));
  const problems = all.filter(isShown).sort((a, b) => rankOf(b) - rankOf(a) || a.sinceMs - b.sinceMs);
  return { ...evidence, problems, starts, explainedMs, firstMs, isStarting };
};
