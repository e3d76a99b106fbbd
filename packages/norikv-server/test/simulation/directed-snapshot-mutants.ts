// The parts of the rule on snapshots, each with the test that fails without it.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const snapshots = testsOf('wiring/snapshots.integration');

export const DIRECTED_SNAPSHOT_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'snapshot-freezes-nothing',
    snapshots('freezes commits until'),
    'A leader commits during a freeze.',
    patch('core/snapshots/commit-freezes', 'history.holdCommits(groups)', 'history.holdCommits([])'),
  ),
  directed(
    'snapshot-ignores-commits',
    snapshots('freezes commits until'),
    'A cut is confirmed after a commit.',
    patch('core/snapshots/commit-freezes', 'history.commitIndex(group) === index && ', ''),
  ),
  directed(
    'snapshot-never-rests',
    snapshots('freezes commits until'),
    'A freeze follows another at once.',
    patch('core/snapshots/commit-freezes', ' || startMs < this.#restUntilMs', ''),
  ),
  directed(
    'snapshot-of-a-deposed-leader',
    snapshots('may have been replaced'),
    'A leader confirms a cut without a lease or barrier.',
    patch('core/snapshots/commit-freezes', 'participant.withoutNewerLeader(unchanged)', 'unchanged'),
  ),
  directed(
    'snapshot-before-apply',
    snapshots('only the followers have applied'),
    'A pin lacks a committed entry.',
    patch('core/snapshots/commit-freezes', '?.index === history.commitIndex(group)', ' !== undefined'),
  ),
  directed(
    'snapshot-ignores-validations',
    snapshots('between a range validation'),
    'A cut is confirmed after a range validation.',
    patch('core/snapshots/commit-freezes', ' && store.validations.entries === validations', ''),
  ),
  directed(
    'snapshot-pins-in-validation',
    snapshots('after its gate had reopened'),
    'A late freeze pins between a range validation and its decision.',
    patch('core/snapshots/commit-freezes', 'throw stillValidating();\n    return { ...', ';\n    return { ...'),
  ),
  directed(
    'snapshot-with-an-expired-part',
    snapshots('while it was still prepared'),
    'A prepared write is shown after its expiry.',
    patch('core/snapshots/commit-freezes', ' && ![...parts].some(writesDueKey)', ''),
  ),
  directed(
    'snapshot-mirrors-compacted-keys',
    snapshots('may have compacted'),
    'A mirror pins replicas that may have dropped keys of the cut.',
    patch('core/snapshots/mirrors', 'store.snapshots.droppedToMs(group) <= timeMs &&', ''),
  ),
  directed(
    'snapshot-without-overlay',
    snapshots('a prepared part is visible'),
    'Committed parts are left out.',
    patch('core/snapshots/commit-freezes', 'state.overlay = overlay;', ''),
  ),
  directed(
    'snapshot-with-undecided-parts',
    snapshots('a prepared part is visible'),
    'Undecided parts are shown.',
    patch('core/snapshots/snapshot-cuts', 'recorded.has(name)', 'true'),
  ),
  directed(
    'snapshot-expires-locked-keys',
    snapshots('a prepared part is visible'),
    'A key expires under an undecided part.',
    patch('core/snapshots/pinned-state', 'sinceMs ?? ', ''),
  ),
  directed(
    'snapshot-at-an-old-time',
    snapshots('expired in an idle group'),
    'A key that expired before the call is shown.',
    patch('core/snapshots/commit-freezes', 'store.storage.mayExpire(group, appliedMs, nowMs)', 'false'),
  ),
  directed(
    'snapshot-loses-expired-keys',
    snapshots('values stay readable'),
    'Compaction drops keys that expire after the cut.',
    patch('core/snapshots/pinned-state', 'Math.min(timeMs, store.settledMachine(group)!.horizonMs)', 'Infinity'),
  ),
  directed(
    'snapshot-mirrors-later-writes',
    snapshots('a long scan moves'),
    'A mirror shows writes after the cut.',
    patch('core/snapshots/mirrors', 'state.overlay = overlay;', ''),
  ),
  directed(
    'snapshot-closed-by-another-user',
    snapshots('closes only its own'),
    "A user closes another's snapshot.",
    patch(
      'core/snapshots/held-cuts',
      'held.handles.get(handle.id)?.user !== handle.user',
      '!held.handles.has(handle.id)',
    ),
  ),
];
