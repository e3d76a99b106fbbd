// How the cluster is: one sentence, then each thing that is wrong, since when, and what to do.
import type { ClusterReport } from '../src/ports/insight.js';
import { duration, time } from './format.js';

interface Sentence {
  readonly mood: 'good' | 'warn' | 'bad';
  readonly text: string;
}

const sentenceOf = ({ problems, nodes }: ClusterReport): Sentence => {
  const silent = nodes.find(({ state }) => state !== 'alive');
  if (problems.some(({ isCritical }) => isCritical)) return { mood: 'bad', text: 'Needs help now' };
  if (problems.length > 0) return { mood: 'warn', text: 'Needs attention' };
  // What is wrong is told when it has lasted for some seconds.
  if (silent !== undefined) return { mood: 'warn', text: `Node ${silent.nodeId} does not answer` };
  // Nodes of an older version tell nothing of themselves.
  return nodes.some(({ report }) => report?.ready === false)
    ? { mood: 'warn', text: 'Not all nodes are ready' }
    : { mood: 'good', text: 'All is well' };
};

const serviceOf = ({ groups }: ClusterReport): string => {
  const lost = groups.filter(({ leader }) => leader < 0).length;
  return lost === 0
    ? 'All keys can be read and written.'
    : `${lost} of ${groups.length} groups of shards can be neither read nor written now.`;
};

export const Verdict = ({ report, isShort }: { readonly report: ClusterReport; readonly isShort: boolean }) => {
  const { mood, text } = sentenceOf(report);
  const { problems, atMs } = report;
  const starting = report.nodes.flatMap(({ nodeId, report: own }) =>
    own === undefined || own.ready ? [] : [`${nodeId}: ${own.reasons.join('; ')}`],
  );
  return (
    <section class={`verdict ${mood}`} aria-label="State of the cluster">
      <h2 aria-live="polite">{text}</h2>
      <p>{serviceOf(report)}</p>
      {isShort && problems.length > 0 ? (
        <p>
          {problems[0]!.message} <a href="#overview">What to do</a>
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
