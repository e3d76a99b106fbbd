// The problems of a cluster's state, as users and programs receive them.
import { distinctHosts, type HostId, hostOf, mainWorkerOf } from '../../../domain/cluster/hosts.js';
import type { Problem } from '../../../ports/monitoring.js';
import type { AssessedProblem, ClusterState } from '../state/assess.js';
import { codeOf, ruleOf } from '../state/problem-kinds.js';
import { textOf } from './problem-texts.js';

const describe = ({ id, finding, reporters, sinceMs, severity, cause }: AssessedProblem): Problem => {
  const [reporter = ''] = reporters;
  const [message, advice] = textOf(finding, ruleOf(finding).scope ? mainWorkerOf(hostOf(reporter)) : reporter);
  // A verdict that is planned work needs no action.
  const hasAdvice = cause === undefined && (severity !== 'planned' || reporters.length > 0);
  return {
    id,
    code: codeOf(finding),
    severity,
    isCritical: severity === 'critical',
    sinceMs: Math.round(sinceMs),

    message,
    advice: hasAdvice ? advice : '',
    nodeIds: distinctHosts(reporters),
    cause: cause?.id,
  };
};

/** @param host leaves out what only other nodes report about themselves, unless it is a cause */
export const problemsOf = ({ problems }: ClusterState, host?: HostId): Problem[] => {
  const shown = new Set(
    problems.filter(
      ({ reporters }) => host === undefined || reporters.length === 0 || reporters.map(hostOf).includes(host),
    ),
  );
  for (const { cause } of shown) if (cause !== undefined) shown.add(cause);
  return problems.filter((problem) => shown.has(problem)).map(describe);
};
