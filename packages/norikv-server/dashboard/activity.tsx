// The busiest keys and clients, which the nodes sample when an admin asks.
import { useState } from 'preact/hooks';
import { type ActivityTable, activityTables, describeMissing } from '../src/core/activity/activity-tables.js';
import type { ActivityJson } from '../src/ports/activity.js';
import { time } from './format.js';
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
                <td key={header[at]}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </>
);

/** The sample outlasts a change of the view. */
let latest: { readonly report: ActivityJson; readonly status: string } | undefined;

export const Activity = () => {
  const [report, setReport] = useState(latest?.report);
  const [status, setStatus] = useState(
    latest?.status ?? 'Shows the busiest keys and clients, conflicts and locks. Needs an admin.',
  );
  const [problem, setProblem] = useState(latest && describeMissing(latest.report));
  const [isBusy, setBusy] = useState(false);
  const sample = async (): Promise<void> => {
    setBusy(true);
    setProblem(undefined);
    setStatus('Sampling.');
    try {
      const sampled: ActivityJson = await (
        await request(`meta/activity?duration_ms=${1000 * SAMPLE_S}`, DENIED)
      ).json();
      setReport(sampled);
      setProblem(describeMissing(sampled));
      latest = { report: sampled, status: `Sampled at ${time(Date.now())}.` };
      setStatus(latest.status);
    } catch (error) {
      setReport(undefined);
      setProblem(error instanceof Error ? error.message : String(error));
    }
    setBusy(false);
  };
  return (
    <section class="card activity">
      <h2>Busy keys</h2>
      <button type="button" disabled={isBusy} onClick={() => void sample()}>
        Sample for {SAMPLE_S} s
      </button>
      <p aria-live="polite" class={problem === undefined ? 'dim' : 'bad'}>
        {problem ?? status}
      </p>
      {report && activityTables(report).map((table) => <Table key={table.title} {...table} />)}
    </section>
  );
};
