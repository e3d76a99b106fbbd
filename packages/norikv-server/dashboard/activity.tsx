// The busiest keys and clients, which the nodes sample when an admin asks.
import { useState } from 'preact/hooks';
import {
  type ActivityTable,
  activityTables,
  describeMissing,
  NO_PREFIX,
} from '../src/core/activity/activity-tables.js';
import type { ActivityJson } from '../src/ports/activity.js';
import { time } from './format.js';
import { keyLink } from './keys.js';
import { request } from './session.js';

const SAMPLE_S = 5;
const DENIED = 'Permission denied. Only an administrator may sample keys.';

const Table = ({ title, header, rows }: ActivityTable) => (
  <>
    <h3>{title}</h3>
    {rows.length === 0 ? (
      <p class="dim">None.</p>
    ) : (
      <table aria-label={title}>
        <thead>
          <tr>
            {header.map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells) => (
            <tr key={cells.at(-1)}>
              {cells.map((cell, at) => (
                <td key={header[at]}>
                  {header[at]!.startsWith('Key') && cell !== NO_PREFIX ? <a href={keyLink(cell)}>{cell}</a> : cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </>
);

interface Sampling {
  readonly status: string;
  readonly report?: ActivityJson | undefined;
  readonly problem?: string | undefined;
  readonly isBusy?: boolean;
}

/** A sample outlasts a change of the view, also while it runs. */
let latest: Sampling = { status: 'Shows the busiest keys and clients, conflicts and locks. Needs an admin.' };
let show: (sampling: Sampling) => void;

const sample = async (): Promise<void> => {
  if (latest.isBusy) return;
  latest = { status: 'Sampling.', report: latest.report, isBusy: true };
  show(latest);
  try {
    const report: ActivityJson = await (await request(`meta/activity?duration_ms=${1000 * SAMPLE_S}`, DENIED)).json();
    latest = { status: `Sampled at ${time(Date.now())}.`, report, problem: describeMissing(report) };
  } catch (error) {
    latest = { status: '', problem: (error as Error).message };
  }
  show(latest);
};

export const Activity = () => {
  const [{ status, report, problem, isBusy }, setSampling] = useState(latest);
  show = setSampling;
  return (
    <section class="card activity">
      <h2>Busy keys</h2>
      <button type="button" aria-disabled={isBusy} onClick={() => void sample()}>
        Sample for {SAMPLE_S} s
      </button>
      <p aria-live="polite" class={problem === undefined ? 'dim' : 'bad'}>
        {problem ?? status}
      </p>
      {report && activityTables(report).map((table) => <Table key={table.title} {...table} />)}
    </section>
  );
};
