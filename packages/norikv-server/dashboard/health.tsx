// The health banner: the overall status, then each problem with its start time and advice.
import type { ClusterReport } from '../src/ports/monitoring.js';
import { duration, time } from './format.js';

interface Summary {
  readonly mood: 'good' | 'warn' | 'bad';
  readonly text: string;
}

const summaryOf = ({ problems, nodes }: ClusterReport): Summary => {
  const silent = nodes.find(({ state }) => state !== 'alive');
  if (problems.some(({ isCritical }) => isCritical)) return { mood: 'bad', text: 'Critical' };
  if (problems.length > 0) return { mood: 'warn', text: 'Degraded' };
  // A problem is reported only after a few seconds. Show an unreachable node at once.
  if (silent !== undefined) return { mood: 'warn', text: `Node ${silent.nodeId} is unreachable` };
  // Older nodes send no report, and count as ready.
  return nodes.some(({ report }) => report?.ready === false)
    ? { mood: 'warn', text: 'Not all nodes are ready' }
    : { mood: 'good', text: 'Healthy' };
};

const serviceOf = ({ groups }: ClusterReport): string => {
  const lost = groups.filter(({ leader }) => leader < 0).length;
  return lost === 0
    ? 'All Raft groups are available.'
    : `${lost} of ${groups.length} Raft groups have no leader. Their keys cannot be read or written.`;
};

export const HealthBanner = ({ report, isShort }: { readonly report: ClusterReport; readonly isShort: boolean }) => {
  const { mood, text } = summaryOf(report);
  const { problems, atMs } = report;
  const starting = report.nodes.flatMap(({ nodeId, report: own }) =>
    own === undefined || own.ready ? [] : [`${nodeId}: ${own.reasons.join('; ')}`],
  );
  return (
    <section class={`verdict ${mood}`} aria-label="Cluster health">
      <h2 aria-live="polite">{text}</h2>
      <p>{serviceOf(report)}</p>
      {isShort && problems.length > 0 ? (
        <p>
          {problems[0]!.message} <a href="#overview">Details</a>
        </p>
      ) : (
        <ol>
          {problems.map(({ code, isCritical, sinceMs, message, advice }) => (
            <li key={`${code}${message}`} class={isCritical ? 'critical' : ''}>
              <strong>{message}</strong>
              <span>{advice}</span>
              <time>
                Since {time(sinceMs)}, {duration(atMs - sinceMs)} ago
              </time>
            </li>
          ))}
        </ol>
      )}
      {!isShort && problems.length === 0 && starting.map((reason) => <p key={reason}>{reason}</p>)}
    </section>
  );
};
