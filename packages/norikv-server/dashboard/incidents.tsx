// What has happened in the last hour.
import { useState } from 'preact/hooks';
import type { Told } from '../src/core/monitoring/merged-events.js';
import { colorOf } from './colors.js';
import { duration, time } from './format.js';
import type { Model } from './model.js';

/** What was told of so recently goes on. */
const LASTS_MS = 6000;

export const IncidentList = ({ model, incidents }: { readonly model: Model; readonly incidents: readonly Told[] }) => {
  const { report } = model;
  const positions = new Map(report.nodes.map(({ nodeId }, at) => [nodeId, at]));
  if (incidents.length === 0) return <p class="dim">Nothing in the last hour.</p>;
  return (
    <ol class="incidents">
      {incidents.map(({ nodeIds, id, atMs, lastMs, isBad, message }) => (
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
            {lastMs - atMs > 3000 && (
              <small>
                {' '}
                For {duration(lastMs - atMs)}
                {report.atMs - lastMs < LASTS_MS && ' so far'}.
              </small>
            )}
          </span>
        </li>
      ))}
    </ol>
  );
};

export const Events = ({ model }: { readonly model: Model }) => {
  const [onlyBad, setOnlyBad] = useState(false);
  return (
    <section class="card">
      <h2>The last hour</h2>
      <label class="choice">
        <input type="checkbox" checked={onlyBad} onChange={() => setOnlyBad(!onlyBad)} /> Only what went wrong
      </label>
      <IncidentList model={model} incidents={model.incidents.filter(({ isBad }) => isBad || !onlyBad)} />
    </section>
  );
};
