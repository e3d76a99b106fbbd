// Mutants of the watches across a split (docs/rules.md, 23), with the tests that must find them.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const watches = testsOf('wiring/split-watches.integration');

const COORDINATOR = 'core/split/split-coordinator';
const SERVICE = 'core/watch/watch-service';
const COMPARED = { term: 'end.term', index: 'end.index', timeMs: 'timeMs' };

export const SPLIT_WATCH_MUTANTS: readonly DirectedMutant[] = [
  ...Object.entries(COMPARED).map(([field, expected]) =>
    directed(
      `boundary-ignores-${field.replace('Ms', '')}`,
      watches('or from another history'),
      `A cursor continues although its ${field} is not that of the seal.`,
      patch('domain/cluster/split-boundary', `position.${field} === ${expected}`, 'true'),
    ),
  ),
  directed(
    'boundary-hides-a-transaction',
    watches('that only the split has committed'),
    'Watches continue past writes that are in no log entry.',
    patch(COORDINATOR, 'decidedParts(machine).length === 0;', 'true;'),
  ),
  directed(
    'boundary-precedes-the-seal',
    watches('an entry after the last cursors'),
    'The replicas may agree on a later entry than the boundary has.',
    patch(COORDINATOR, 'index === end.index', 'index === reports[0].index'),
  ),
  directed(
    'boundary-without-resolves',
    watches('resolved and delivered before the seal'),
    'The pause holds back resolves too.',
    patch(COORDINATOR, 'store.writes.passResolves(ONLY_GROUP);', ''),
  ),
  directed(
    'boundary-cursor-is-synced',
    watches('a batch that no SDK skips'),
    'An SDK with a busy consumer may skip the last cursor.',
    patch('core/watch/watch', '!isFlushed && ', ''),
  ),
  directed(
    'boundary-awaits-no-watch',
    watches('waits for a slow consumer'),
    'The replicas are sealed while a watch is still behind.',
    patch(SERVICE, 'await Promise.all([...this.#watches]', 'void Promise.all([...this.#watches]'),
  ),
  directed(
    'boundary-unknown-ends-a-watch',
    watches('has not learned of the split'),
    'A node with the old group takes a cursor of the new ones for that of a rollback.',
    patch(SERVICE, 'probe.next().then(refuse)', 'refuse()'),
  ),
];
