// Event lists, and the Events view.
import type { MergedEvent } from '../src/core/health/reports/merged-events.js';
import type { ClusterReport } from '../src/ports/monitoring.js';
import { colorOf } from './colors.js';
import { duration, time } from './format.js';
import type { Model } from './model.js';
import { setParams, usePlace } from './place.js';

const RAFT_CODES = /^raft\.(role_changed|snapshot_)/;
const MEMBERSHIP_CODES = /^(swim\.|cluster\.|node\.(ready|draining)$|NODE_|PEER_UNREACHABLE$|REPLICA_BEHIND$)/;

export const isRaftEvent = ({ code = '' }: MergedEvent): boolean => RAFT_CODES.test(code);

export const isMembershipEvent = ({ code = '' }: MergedEvent): boolean => MEMBERSHIP_CODES.test(code);

/** An entry has either the code of a problem, in upper case, or the type of the events that it counts. */
const isProblem = (code: string): boolean => code === code.toUpperCase();

const describeSpan = ({ code = '', problemId, hasEnded }: MergedEvent, { problems }: ClusterReport): string => {
  if (!isProblem(code)) return 'Within';
  return !hasEnded && problems.some(({ id }) => id === problemId) ? 'Ongoing for' : 'Lasted';
};

export const EventList = ({
  model,
  incidents,
  what = 'events',
}: {
  readonly model: Model;
  readonly incidents: readonly MergedEvent[];
  readonly what?: string;
}) => {
  const { report } = model;
  const positions = new Map(report.nodes.map(({ nodeId }, at) => [nodeId, at]));
  if (incidents.length === 0) return <p class="dim">No {what} in the last hour.</p>;
  return (
    <ol class="incidents">
      {incidents.map(({ nodeIds, id, code = '', atMs, lastMs, isBad, message }, at) => (
        <li key={`${nodeIds[0]} ${id}`} class={isBad ? 'bad' : ''}>
          <time>{time(atMs)}</time>
          <span class="node">
            {nodeIds.map((nodeId) => (
              <span key={nodeId}>
                <i style={{ background: colorOf(positions.get(nodeId) ?? 7) }} />
                {nodeId}{' '}
              </span>
            ))}
          </span>
          <span>
            {message}
            {(isProblem(code) || lastMs - atMs > 3000) && (
              <small>
                {' '}
                {describeSpan(incidents[at]!, report)} {duration(Math.max(1000, lastMs - atMs))}.
              </small>
            )}
          </span>
        </li>
      ))}
    </ol>
  );
};

export const Events = ({ model }: { readonly model: Model }) => {
  const onlyBad = usePlace().params.has('problems');
  return (
    <section class="card">
      <h2>Events in the last hour</h2>
      <label class="choice">
        <input
          type="checkbox"
          checked={onlyBad}
          onChange={() => setParams(onlyBad ? {} : { problems: '' }, 'replace')}
        />{' '}
        Problems only
      </label>
      <EventList
        model={model}
        incidents={model.incidents.filter(({ isBad }) => isBad || !onlyBad)}
        what={onlyBad ? 'problems' : 'events'}
      />
    </section>
  );
};
