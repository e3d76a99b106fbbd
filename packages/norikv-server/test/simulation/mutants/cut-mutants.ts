// Bugs in the cut of a snapshot. Each has a schedule in view-schedules.ts, so nearly any seed with the right placement
// of the leaders finds it.
import { mutant, patch, type WorldMutant } from './mutant.js';

const freezes = (find: string, replace: string) => patch('core/snapshots/commit-freezes', find, replace);
const cutMutant = (id: string, what: string, ...patches) =>
  mutant(id, 'viewSchedules: spread hosts=3', what, ...patches);

const FREEZE = 'history.holdCommits(groups, onDelay)';
const CONFIRMATION = 'history.commitIndex(group) === index';
const IS_COMMITTED = 'committed.has(partName(part.attempt, group, part.index))';

export const CUT_MUTANTS: readonly WorldMutant[] = [
  cutMutant(
    'no-freeze',
    'Leaders pin at different moments, and neither freeze nor confirm their commit indexes.',
    freezes(FREEZE, '() => {}'),
    freezes(CONFIRMATION, 'true'),
  ),
  cutMutant(
    'no-confirm',
    'A leader confirms a cut although it has committed after its freeze ended (rule 20).',
    freezes(CONFIRMATION, 'true'),
    patch('core/snapshots/snapshot-cuts', 'freezes.onExpired(cut, reject)', 'false'),
  ),
  cutMutant(
    'log-end',
    "A snapshot uses a backup's cut: leaders pause their proposals, and later pin the ends of their logs.",
    freezes(FREEZE, 'this.#deps.store.writes.pause()'),
    freezes(
      'const prepared = parts.flatMap(',
      `attempt.pin.state.ends = new Map(groups.map((group) => [group, this.#deps.history.lastPosition(group).index]));
      const prepared = parts.flatMap(`,
    ),
    freezes(CONFIRMATION, 'history.lastPosition(group).index === state.ends.get(group)'),
    freezes(
      'const confirmed = new Set(await leading);',
      `const confirmed = new Set(await leading);
      const { store } = this.#deps;
      const isAtEnds = () => [...pin.state.ends].every(([group, index]) => store.position(group).index === index);
      if (positions.some(({ group, index }) => pin.state.ends.get(group) > index)) {
        await this.#until({}, clock.monotonic() + 1000, isAtEnds);
        if (!isAtEnds()) confirmed.clear();
        pin.state.close();
        pin.state = new PinnedState(store, [...pin.state.positions.values()]);
      }`,
    ),
  ),
  cutMutant(
    'freeze-apply',
    'A leader freezes its applies instead of its commits, so its followers show what the snapshot lacks.',
    freezes(
      `const release = ${FREEZE};`,
      `const { applier } = this.#deps.store;
      const applyAll = applier.applyAll.bind(applier);
      let resume;
      const held = new Promise((resolve) => { resume = resolve; });
      applier.applyAll = (group, entries) =>
        groups.includes(group) ? held.then(() => applyAll(group, entries)) : applyAll(group, entries);
      const release = () => { delete applier.applyAll; resume(); };`,
    ),
    freezes(CONFIRMATION, 'store.position(group).index === index'),
  ),
  cutMutant(
    'pin-early',
    'A leader pins before it has applied what it has committed (rule 20).',
    freezes('store.position(group)?.index === history.commitIndex(group)', 'true'),
    freezes(
      'const prepared = parts.flatMap(',
      `attempt.pin.state.commits = new Map(groups.map((group) => [group, this.#deps.history.commitIndex(group)]));
      const prepared = parts.flatMap(`,
    ),
    freezes(CONFIRMATION, 'history.commitIndex(group) === state.commits.get(group)'),
  ),
  {
    ...cutMutant(
      'cut-no-lease',
      'A deposed leader confirms the cut of a snapshot (rule 20).',
      freezes('participant.withoutNewerLeader(unchanged, consistency)', 'unchanged'),
    ),
    search: 'viewSchedules: gather hosts=3',
  },
  cutMutant(
    'no-overlay',
    'A snapshot lacks the prepared parts whose home has committed.',
    freezes(IS_COMMITTED, 'false'),
  ),
  cutMutant(
    'overlay-all',
    'A snapshot has the prepared parts of undecided transactions.',
    freezes(IS_COMMITTED, 'true'),
  ),
  cutMutant(
    'lock-expires',
    'A key has expired in a snapshot, although an undecided transaction has locked it before.',
    patch('core/snapshots/pinned-state', 'return sinceMs ?? ', 'return '),
  ),
  cutMutant(
    'cut-in-validation',
    "A cut falls between the validation of a transaction's ranges and its decision (rule 20).",
    patch('core/store/validation-gate', 'return this.#inside === 0;', 'return true;'),
  ),
  cutMutant(
    'mirror-without-changes',
    'A mirror shows what its replicas have applied since the cut (rule 20).',
    patch('core/snapshots/mirrors', 'await this.#changedKeys(positions, prefix)', 'new Set()'),
  ),
  cutMutant(
    'mirror-without-parts',
    'A mirror lacks the committed parts that its replicas have not resolved yet (rule 20).',
    patch('core/snapshots/mirrors', 'lockedKeys.map(keyText)', '[]'),
  ),
  cutMutant(
    'expiry-pin-leaked',
    'A closed snapshot still keeps compaction from dropping expired keys.',
    patch('core/snapshots/pinned-state', 'for (const unpin of this.#unpins) unpin();', ''),
  ),
];
