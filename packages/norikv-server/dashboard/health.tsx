// The health banner: the overall status, then each problem with its start time and advice.
import { describeAvailability, describeSurvival, leaderlessCount } from '../src/core/monitoring/group-summary.js';
import { groupProblems, isProgress, type ProblemGroup } from '../src/core/monitoring/merge.js';
import type { ClusterReport } from '../src/ports/monitoring.js';
import { duration, time } from './format.js';
import type { Model } from './model.js';
import { lacksBackup } from './operations.js';

interface Summary {
  readonly mood: 'good' | 'warn' | 'bad';
  readonly text: string;
}

const summaryOf = ({ problems, nodes }: ClusterReport): Summary => {
  const silent = nodes.find(({ state }) => state !== 'alive');
  if (problems.some(({ isCritical }) => isCritical)) return { mood: 'bad', text: 'Critical' };
  if (!problems.every(isProgress)) return { mood: 'warn', text: 'Degraded' };
  if (problems.length > 0) return { mood: 'warn', text: 'Work in progress' };
  // A problem is reported only after a few seconds. Show an unreachable node at once.
  if (silent !== undefined)
    return { mood: 'warn', text: `Node ${silent.nodeId} is ${silent.state === 'left' ? 'stopped' : 'unreachable'}` };
  // A node without a report counts as ready.
  return nodes.some(({ report }) => report?.ready === false)
    ? { mood: 'warn', text: 'Not all nodes are ready' }
    : { mood: 'good', text: 'Healthy' };
};

const serviceOf = ({ nodes, groups }: ClusterReport): string => {
  const lost = leaderlessCount(groups);
  const unready = nodes.filter(({ report }) => report?.ready !== true).length;
  if (lost === 0 && 2 * unready > nodes.length) return 'Most nodes are not ready, so requests may have to wait.';
  const effect = lost === 0 ? '' : ` ${lost === 1 ? 'Its' : 'Their'} keys cannot be read or written.`;
  return `${describeAvailability(groups)}.${effect}${describeSurvival({ nodes, groups })}`;
};

const Entry = ({ problem, nowMs }: { readonly problem: ProblemGroup; readonly nowMs: number }) => {
  const { isCritical, sinceMs, message, advice, nodeIds, otherMessages } = problem;
  return (
    <li class={isCritical ? 'critical' : ''}>
      <strong>{message}</strong>
      {otherMessages.length > 0 && (
        <details>
          <summary>
            {nodeIds.length > 1
              ? `The same problem on ${nodeIds.length} nodes: ${nodeIds.join(', ')}`
              : `${otherMessages.length} more`}
          </summary>
          {otherMessages.map((other) => (
            <p key={other}>{other}</p>
          ))}
        </details>
      )}
      {advice !== '' && <span>{advice}</span>}
      <time>
        Since {time(sinceMs)}, {duration(nowMs - sinceMs)} ago
      </time>
    </li>
  );
};

export const HealthBanner = ({ model, isShort }: { readonly model: Model; readonly isShort: boolean }) => {
  const { report, isLive } = model;
  const { mood, text } = isLive ? summaryOf(report) : { mood: 'warn', text: 'No current data' };
  const problems = groupProblems(report.nodes.map(({ nodeId, report: own }) => [nodeId, own?.problems ?? []]));
  const starting = report.nodes.flatMap(({ nodeId, report: own }) =>
    own === undefined || own.ready ? [] : [`${nodeId}: ${own.reasons.join('; ')}`],
  );
  return (
    <section class={`verdict ${mood}`} aria-label="Cluster health">
      <h2 aria-live="polite">{text}</h2>
      <p>
        {isLive ? serviceOf(report) : `The page shows the cluster as of ${time(report.atMs)}.`}
        {lacksBackup(report) && <b class="warn"> The cluster has no backup.</b>}
      </p>
      {isShort && problems.length > 0 ? (
        <p>
          {problems[0]!.message}{' '}
          <a href="#overview">{problems.length > 1 ? `All ${problems.length} problems` : 'Details'}</a>
        </p>
      ) : (
        <ol>
          {problems.map((problem) => (
            <Entry key={problem.key} problem={problem} nowMs={report.atMs} />
          ))}
        </ol>
      )}
      {!isShort && problems.length === 0 && starting.map((reason) => <p key={reason}>{reason}</p>)}
    </section>
  );
};
