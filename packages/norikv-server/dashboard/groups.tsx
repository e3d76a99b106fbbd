// The Groups view: leader distribution, busy keys, elections and snapshots.
import { leaderlessCount, rolesOf } from '../src/core/health/reports/group-summary.js';
import { hasShard } from '../src/domain/cluster/shard-bounds.js';
import { Activity } from './activity.js';
import { colorOf } from './colors.js';
import { EventList, isRaftEvent } from './events.js';
import { count, plural } from './format.js';
import type { Model } from './model.js';
import { setParams, usePlace } from './place.js';

/** With more groups than this, the cells are small and unlabelled. */
const NAMED_MAX = 128;
/** A longer name does not fit into a cell, so the legend numbers the nodes. */
const LABEL_MAX = 7;

export const Groups = ({ model }: { readonly model: Model }) => {
  const { nodes, groups } = model.report;
  const asked = Number(usePlace().params.get('group'));
  const chosen = groups[asked] === undefined ? 0 : asked;
  const setChosen = (at: number): void => setParams({ group: String(at) }, 'replace');
  const nameOf = (position: number): string => nodes[position]?.nodeId ?? 'no node';
  const isNumbered = nodes.some(({ nodeId }) => nodeId.length > LABEL_MAX);
  const labelOf = (position: number): string =>
    position < 0 ? 'none' : isNumbered ? `#${position + 1}` : nameOf(position);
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
  return (
    <>
      <section class="card">
        <h2>Leader distribution</h2>
        <ul class="legend">
          {nodes.map(({ nodeId }, position) => (
            <li key={nodeId}>
              <i style={{ background: colorOf(position) }} />
              {isNumbered && `${labelOf(position)} `}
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
              {isNamed && labelOf(leader)}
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
            {group.replicas
              .map(
                (at) =>
                  nameOf(at) +
                  (hasShard(nodes[at]?.report?.votingShards ?? [0], group.firstShard) ? '' : ' (receiving)'),
              )
              .join(', ') || 'no node'}
            {group.isUnderReplicated && <span class="bad"> (under-replicated)</span>}.
          </p>
        )}
      </section>
      <Activity />
      <section class="card">
        <h2>Elections and snapshots</h2>
        <EventList model={model} incidents={moves} />
      </section>
    </>
  );
};
