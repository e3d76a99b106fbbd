// Reads the facts and problems in a node's status. A node of 0.8.0 has fewer fields for them.
import type { StatusResponse } from 'norikv-protocol';
import { textOf } from '../core/health/reports/problem-texts.js';
import { VERDICTS, withFindings } from '../core/health/state/cluster-facts.js';
import { asHostId, type MemberId, memberIdOf } from '../domain/cluster/hosts.js';
import type { MemberFacts } from '../ports/health.js';
import type { Problem, Severity } from '../ports/monitoring.js';

const decoded = ({ problems }: StatusResponse): Problem[] =>
  problems.map((each) => ({
    ...each,
    severity: each.severity as Severity,
    isCritical: each.critical,
    sinceMs: Number(each.sinceMs),
  }));

export const problemsIn = (status: StatusResponse): Problem[] =>
  decoded(status).map((problem, number) => {
    if (problem.id !== '') return problem;
    const { nodeId } = status;
    const severity = problem.isCritical ? 'critical' : problem.advice === '' ? 'planned' : 'warning';
    const [message] = textOf({ ...problem, kind: 'quoted', number }, nodeId);
    return {
      ...problem,
      id: `${number}@${nodeId}`,
      severity,
      message,
      nodeIds: VERDICTS.test(problem.code) ? [] : [nodeId],
    };
  });

/** For each worker that runs. */
export const factsIn = (status: StatusResponse): [MemberId, MemberFacts][] => {
  const { nodeId, facts, workers, unlinkedMembers } = status;
  const idOf = (worker: number): MemberId => memberIdOf(asHostId(nodeId), worker);
  if (facts !== '')
    return Object.entries<MemberFacts>(JSON.parse(facts)).map(([worker, own]) => [idOf(Number(worker)), own]);
  return (workers.length > 0 ? workers : [{ number: 0, ready: status.ready }]).map(({ number, ready }) => {
    const votingShards = status.votingShards.find(({ worker }) => worker === number)?.bounds;
    return [
      idOf(number),
      withFindings({ uptimeMs: Number(status.uptimeMs), ready, votingShards, unlinkedMembers }, decoded(status)),
    ];
  });
};
