// The Groups view: leader distribution, hot shards, elections and snapshots.
import { useState } from 'preact/hooks';
import { leaderlessCount, rolesOf } from '../src/core/monitoring/group-summary.js';
import { colorOf } from './colors.js';
import { EventList, isRaftEvent } from './events.js';
import { count, plural } from './format.js';
import type { Model } from './model.js';

/** With more groups than this, the cells are small and unlabelled. */
const NAMED_MAX = 128;

export const Groups = ({ model }: { readonly model: Model }) => {
  const { nodes, groups, replicationFactor } = model.report;
  const [chosen, setChosen] = useState(0);
  const nameOf = (position: number): string => nodes[position]?.nodeId ?? 'no node';
  /** Only the selected cell is a tab stop. The arrow keys move the selection. */
  const onKey = ({ key, currentTarget }: KeyboardEvent): void => {
    const step = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[key];
    if (step === undefined) return;
    const next = Math.max(0, Math.min(groups.length - 1, chosen + step));
    setChosen(next);
    ((currentTarget as HTMLElement).children[next] as HTMLElement).focus();
  };
  const group = groups[chosen];
  const isNamed = groups.length <= NAMED_MAX;
  const lost = leaderlessCount(groups);
  const moves = model.incidents.filter(isRaftEvent).slice(0, 30);
  const hot = nodes.flatMap(({ nodeId, report }) =>
    (report?.hotShards ?? []).map(([shard, perSecond]) => ({ nodeId, shard, perSecond })),
  );
  return (
    <>
      <section class="card">
        <h2>Leader distribution</h2>
        <ul class="legend">
          {nodes.map(({ nodeId }, position) => (
            <li key={nodeId}>
              <i style={{ background: colorOf(position) }} />
              {nodeId} leads <b>{count(rolesOf(groups, position).leads)}</b>
            </li>
          ))}
          {lost > 0 && <li class="bad">{plural(lost, 'group has', 'groups have')} no leader</li>}
        </ul>
        <div class={isNamed ? 'grid named' : 'grid'} role="group" aria-label="Raft groups" onKeyDown={onKey}>
          {groups.map(({ leader, firstShard }, at) => (
            <button
              key={firstShard}
              type="button"
              tabIndex={at === chosen ? 0 : -1}
              aria-pressed={at === chosen}
              aria-label={`Group starting at shard ${firstShard}, led by ${nameOf(leader)}`}
              style={{ '--node': colorOf(leader) }}
              onClick={() => setChosen(at)}
            >
              {isNamed && nameOf(leader)}
            </button>
          ))}
        </div>
        {group !== undefined && (
          <p aria-live="polite">
            {group.shards === 1
              ? `Shard ${group.firstShard}`
              : `Shards ${group.firstShard} to ${group.firstShard + group.shards - 1}`}
            : led by <b>{nameOf(group.leader)}</b>
            {group.term > 0 && ` in term ${count(group.term)}`}; replicas on{' '}
            {group.replicas.map(nameOf).join(', ') || 'no node'}
            {group.replicas.filter((at) => nodes[at]?.state === 'alive').length <
              Math.min(replicationFactor, nodes.length) && <span class="bad"> (under-replicated)</span>}
            .
          </p>
        )}
      </section>
      <section class="card">
        <h2>Hot shards</h2>
        {hot.length === 0 ? (
          <p class="dim">No writes in the last few seconds.</p>
        ) : (
          <table>
            <thead>
              <tr>
                <th scope="col">Shard</th>
                <th scope="col">Leader</th>
                <th scope="col">Writes/s</th>
              </tr>
            </thead>
            <tbody>
              {hot
                .sort((a, b) => b.perSecond - a.perSecond)
                .slice(0, 8)
                .map(({ nodeId, shard, perSecond }) => (
                  <tr key={`${nodeId} ${shard}`}>
                    <td>{shard}</td>
                    <td>{nodeId}</td>
                    <td>{count(perSecond)}</td>
                  </tr>
                ))}
            </tbody>
          </table>
        )}
      </section>
      <section class="card">
        <h2>Elections and snapshots</h2>
        <EventList model={model} incidents={moves} />
      </section>
    </>
  );
};
