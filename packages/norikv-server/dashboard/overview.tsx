// The Overview and Latency views.
import { Chart, MissingHistory } from './chart.js';
import { EventList } from './events.js';
import { count, milliseconds, share } from './format.js';
import type { Model } from './model.js';
import {
  backupAge,
  certificateExpiry,
  featureLevel,
  type Indicator,
  leaders,
  replicas,
  safeToStop,
  securityMode,
} from './operations.js';

const Tile = ({ name, value, note, mood }: { readonly name: string } & Indicator) => (
  <div class="tile">
    <dt>{name}</dt>
    <dd class={value.length > 16 ? `${mood} long` : mood}>
      {value} {note !== undefined && <small>{note}</small>}
    </dd>
  </div>
);

export const Overview = ({ model }: { readonly model: Model }) => {
  const { nodes, atMs } = model.report;
  const reporting = nodes.filter(({ state, report }) => state === 'alive' && report !== undefined);
  const latest = nodes.flatMap(({ report }) => report?.latest ?? []);
  const sum = (of: (sample: (typeof latest)[number]) => number): number =>
    latest.reduce((all, sample) => all + of(sample), 0);
  const most = (of: (sample: (typeof latest)[number]) => number): number => Math.max(0, ...latest.map(of));
  return (
    <>
      <dl class="tiles">
        <Tile
          name="Nodes reporting"
          value={nodes.length === 0 ? 'unknown' : `${reporting.length} of ${nodes.length}`}
        />
        <Tile name="Replicas" {...replicas(model.report)} />
        <Tile name="Leader" {...leaders(model.report)} />
        <Tile name="Reads/s" value={count(sum(({ gets, scans }) => gets + scans))} />
        <Tile name="Writes/s" value={count(sum(({ puts, deletes }) => puts + deletes))} />
        <Tile name="Errors/s" value={count(sum(({ failures }) => failures))} />
        <Tile
          name="Highest disk usage"
          value={
            latest.length === 0
              ? 'unknown'
              : share(most(({ diskBytes, diskFreeBytes }) => 1 - diskFreeBytes / Math.max(1, diskBytes)))
          }
        />
      </dl>
      <dl class="tiles">
        <Tile name="Last backup" {...backupAge(nodes)} />
        <Tile name="Certificate expiry" {...certificateExpiry(nodes, atMs)} />
        <Tile name="TLS" {...securityMode(nodes, 'tls')} />
        <Tile name="Authentication" {...securityMode(nodes, 'auth')} />
        <Tile name="Feature level" {...featureLevel(model.report)} />
        <Tile name="Safe to stop" {...safeToStop(nodes, model.isLive)} />
      </dl>
      <div class="charts">
        <Chart
          model={model}
          title="Throughput (operations/s)"
          value={({ gets, puts, deletes, scans }) => gets + puts + deletes + scans}
          format={count}
        />
        <Chart
          model={model}
          title="Write latency, p99"
          value={({ putP99Ms }) => putP99Ms || null}
          format={milliseconds}
        />
      </div>
      <MissingHistory model={model} />
      <section class="card">
        <h2>Recent events</h2>
        <EventList model={model} incidents={model.incidents.slice(0, 8)} />
        {model.incidents.length > 8 && <a href="#events">All events</a>}
      </section>
    </>
  );
};

export const Latency = ({ model }: { readonly model: Model }) => (
  <div class="charts">
    <Chart model={model} title="Read latency, p50" value={({ getMs }) => getMs || null} format={milliseconds} />
    <Chart model={model} title="Read latency, p99" value={({ getP99Ms }) => getP99Ms || null} format={milliseconds} />
    <Chart model={model} title="Write latency, p50" value={({ putMs }) => putMs || null} format={milliseconds} />
    <Chart model={model} title="Write latency, p99" value={({ putP99Ms }) => putP99Ms || null} format={milliseconds} />
    <Chart model={model} title="Scan latency, p50" value={({ scanMs }) => scanMs || null} format={milliseconds} />
    <Chart model={model} title="Scan latency, p99" value={({ scanP99Ms }) => scanP99Ms || null} format={milliseconds} />
    <Chart model={model} title="Errors/s" value={({ failures }) => failures} format={count} />
    <Chart model={model} title="Event loop lag" value={({ lateMs }) => lateMs} format={milliseconds} />
  </div>
);
