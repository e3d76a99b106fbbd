// The health banner: the overall status, then each problem with its start time and advice.
import { isStarting, summarize } from '../src/core/monitoring/cluster-summary.js';
import { groupProblems, type ProblemGroup } from '../src/core/monitoring/merge.js';
import { duration, time } from './format.js';
import type { Model } from './model.js';
import { lacksBackup } from './operations.js';

const Entry = ({ problem, nowMs }: { readonly problem: ProblemGroup; readonly nowMs: number }) => {
  const { isCritical, sinceMs, message, advice, nodeIds, otherMessages } = problem;
  return (
    <li class={isCritical ? 'critical' : ''}>
      <strong>{message}</strong>
      {otherMessages.length > 0 && (
        <details>
          <summary>
            {otherMessages.length} more of this kind{nodeIds.length > 1 && `, from ${nodeIds.join(', ')}`}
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
  const { mood, headline, service } = isLive
    ? summarize(report)
    : { mood: 'warn', headline: 'No current data', service: `The page shows the cluster as of ${time(report.atMs)}.` };
  const problems = groupProblems(report.nodes.map(({ nodeId, report: own }) => [nodeId, own?.problems ?? []]));
  const starting = report.nodes.flatMap(({ nodeId, report: own }) =>
    own === undefined || own.reasons.length === 0
      ? []
      : [`${nodeId}: ${isStarting(own) ? 'The node is starting' : own.reasons.join('; ')}`],
  );
  return (
    <section class={`verdict ${mood}`} aria-label="Cluster health">
      <h2 aria-live="polite">{headline}</h2>
      <p>
        {service}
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
