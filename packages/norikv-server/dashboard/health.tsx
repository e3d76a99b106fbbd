// The health banner: the overall status, then each problem with its start time and advice.
import { isSwitching, summarize } from '../src/core/health/reports/cluster-summary.js';
import type { Problem } from '../src/ports/monitoring.js';
import { duration, time } from './format.js';
import type { Model } from './model.js';
import { lacksBackup } from './operations.js';

/** @param alike the problems of one kind on several nodes, the most severe first */
const Entry = ({ alike, nowMs }: { readonly alike: readonly Problem[]; readonly nowMs: number }) => {
  const [{ isCritical, sinceMs, message, advice }, ...others] = alike as [Problem, ...Problem[]];
  return (
    <li class={isCritical ? 'critical' : ''}>
      <strong>{message}</strong>
      {others.length > 0 && (
        <details>
          <summary>
            {others.length} more of this kind, on {others.flatMap(({ nodeIds }) => nodeIds).join(', ')}
          </summary>
          {others.map((other) => (
            <p key={other.id}>{other.message}</p>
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
  // An ID ends with the node that has the problem.
  const problems = [...Map.groupBy(report.problems, ({ id }) => id.replace(/@[^@]*$/, ''))];
  const starting = report.nodes.flatMap(({ nodeId, report: own }) =>
    own === undefined || own.reasons.length === 0 || isSwitching(own)
      ? []
      : [`${nodeId}: ${own.isCatchingUp ? 'The node is starting or catching up' : own.reasons.join('; ')}`],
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
          {report.problems[0]!.message}{' '}
          <a href="#overview">{problems.length > 1 ? `All ${problems.length} problems` : 'Details'}</a>
        </p>
      ) : (
        <ol>
          {problems.map(([key, alike]) => (
            <Entry key={key} alike={alike} nowMs={report.atMs} />
          ))}
        </ol>
      )}
      {!isShort && problems.length === 0 && starting.map((reason) => <p key={reason}>{reason}</p>)}
    </section>
  );
};
