// The Nodes view: resource usage, security, problems, gossip state and membership events.
import { rolesOf } from '../src/core/health/reports/group-summary.js';
import type { ClusterNode, ClusterWorker, Problem } from '../src/ports/monitoring.js';
import { colorOf } from './colors.js';
import { EventList, isMembershipEvent } from './events.js';
import { bytes, count, duration, milliseconds, plural, share } from './format.js';
import type { Model } from './model.js';
import { certificateExpiry, type Indicator, nodeSafeToStop, securityMode } from './operations.js';

type State = readonly [mood: 'good' | 'warn' | 'bad', text: string];

const stateOf = ({ state, leaving, report }: Omit<ClusterWorker, 'number' | 'leads'>): State => {
  if (state === 'dead' || state === 'left') return ['bad', state === 'left' ? 'stopped' : 'unreachable'];
  if (state === 'suspect') return ['warn', 'suspect'];
  if (leaving) return ['warn', 'decommissioning'];
  if (report === undefined) return ['warn', 'no report'];
  return report.ready ? ['good', 'ready'] : ['warn', 'not ready'];
};

const Meter = ({ label, value, text }: { readonly label: string; readonly value: number; readonly text: string }) => (
  <div class="meter">
    <span>{label}</span>
    <b>{text}</b>
    <i class={value > 0.9 ? 'full' : ''} style={{ '--share': Math.min(1, value) }} />
  </div>
);

const Row = ({ name, value, mood }: { readonly name: string } & Indicator) => (
  <>
    <dt>{name}</dt>
    <dd class={mood}>{value}</dd>
  </>
);

const Problems = ({ problems }: { readonly problems: readonly Problem[] }) => (
  <details open>
    <summary>{plural(problems.length, 'problem')}</summary>
    <ul class="problems">
      {problems.map(({ isCritical, message }) => (
        <li key={message} class={isCritical ? 'bad' : 'warn'}>
          {message}
        </li>
      ))}
    </ul>
  </details>
);

const Workers = ({ workers }: { readonly workers: readonly ClusterWorker[] }) => (
  <details>
    <summary>{plural(workers.length, 'worker')}</summary>
    <dl>
      {workers.map((worker) => {
        const [mood, text] = stateOf(worker);
        const latest = worker.report?.latest;
        const load = latest && `, ${share(latest.cpu)} CPU, ${bytes(latest.memoryBytes)}, leads ${count(worker.leads)}`;
        return <Row key={worker.number} name={`Worker ${worker.number}`} value={text + (load ?? '')} mood={mood} />;
      })}
    </dl>
  </details>
);

const Node = ({ model, position }: { readonly model: Model; readonly position: number }) => {
  const node = model.report.nodes[position]!;
  const stop = nodeSafeToStop(node, model.isLive);
  const { nodeId, zone, version, httpAddress, report, workers } = node;
  const [mood, text] = stateOf(node);
  const latest = report?.latest;
  const { leads, follows } = rolesOf(model.report.groups, position);
  return (
    <article class="card node">
      <h3>
        <i style={{ background: colorOf(position) }} /> {nodeId} <span class={`pill ${mood}`}>{text}</span>
      </h3>
      <p class="dim">
        {httpAddress}, {zone ? `zone ${zone}, ` : ''}version {version || 'unknown'}
        {report !== undefined && `, up for ${duration(report.uptimeMs)}`}
      </p>
      {latest !== undefined && (
        <>
          <Meter label="CPU" value={latest.cpu / (workers?.length ?? 1)} text={`${share(latest.cpu)} of a core`} />
          <Meter
            label="Disk"
            value={1 - latest.diskFreeBytes / Math.max(1, latest.diskBytes)}
            text={`${bytes(latest.diskFreeBytes)} free`}
          />
          <dl>
            <dt>Operations/s</dt>
            <dd>{count(latest.gets + latest.puts + latest.deletes + latest.scans)}</dd>
            <dt>Memory</dt>
            <dd>
              {bytes(latest.memoryBytes)}
              {latest.memoryBudgetBytes > 0 && ` of ${bytes(latest.memoryBudgetBytes)}`}
            </dd>
            <dt>Raft groups</dt>
            <dd>
              {count(leads)} as leader, {count(follows)} as follower
            </dd>
            <dt>WAL fsync latency</dt>
            <dd>{latest.syncMs === 0 ? 'no writes' : milliseconds(latest.syncMs)}</dd>
            <dt>Connections</dt>
            <dd>{count(latest.connections)}</dd>
          </dl>
        </>
      )}
      <dl>
        <Row name="TLS" {...securityMode([node], 'tls')} />
        <Row name="Authentication" {...securityMode([node], 'auth')} />
        <Row name="Certificate expiry" {...certificateExpiry([node], model.report.atMs)} />
        <Row name="Safe to stop" {...stop} />
      </dl>
      {stop.note !== undefined && <small>{stop.note}</small>}
      {workers !== undefined && <Workers workers={workers} />}
      {report !== undefined && report.problems.length > 0 && <Problems problems={report.problems} />}
    </article>
  );
};

const MOOD_OF_STATE: Readonly<Record<string, string>> = { alive: 'good', suspect: 'warn', dead: 'bad', left: 'bad' };

const Matrix = ({ nodes }: { readonly nodes: readonly ClusterNode[] }) => (
  <section class="card">
    <h2>Gossip state</h2>
    <p class="dim">Each row shows how that node sees the others.</p>
    <div class="wide" tabIndex={0} role="region" aria-label="Gossip state">
      <table>
        <thead>
          <tr>
            <th scope="col">Observer</th>
            {nodes.map(({ nodeId }) => (
              <th scope="col" key={nodeId}>
                {nodeId}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {nodes.map(({ nodeId, report }) => (
            <tr key={nodeId}>
              <th scope="row">{nodeId}</th>
              {nodes.map((other) => {
                if (other.nodeId === nodeId) return <td key={other.nodeId}>–</td>;
                const state = report?.sees[other.nodeId] ?? 'no report';
                return (
                  <td key={other.nodeId} class={MOOD_OF_STATE[state] ?? 'dim'}>
                    {state}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  </section>
);

export const Nodes = ({ model }: { readonly model: Model }) => {
  const { nodes } = model.report;
  const about = model.incidents.filter(isMembershipEvent).slice(0, 20);
  return (
    <>
      <section class="cards" aria-label={plural(nodes.length, 'node')}>
        {nodes.map((node, position) => (
          <Node key={node.nodeId} model={model} position={position} />
        ))}
      </section>
      {nodes.length > 1 && <Matrix nodes={nodes} />}
      <section class="card">
        <h2>Membership events</h2>
        <EventList model={model} incidents={about} />
      </section>
    </>
  );
};
