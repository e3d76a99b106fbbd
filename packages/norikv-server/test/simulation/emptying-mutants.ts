// The parts of the rule on emptied replicas, each with the test that fails without it.
import { type DirectedMutant, directed, patch, raft, testsOf } from './mutant.js';

const emptying = testsOf('core/integrity/emptying.integration');
const emptier = (find: string, replace: string) => patch('core/integrity/replica-emptier', find, replace);

export const EMPTYING_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'emptied-together',
    emptying('two replicas of five'),
    'Two replicas delete their keys at once (rule 25).',
    emptier('this.#claimed = group;', ''),
  ),
  directed(
    'emptied-beside-an-unverified-copy',
    emptying('a bad block that no read'),
    'A replica relies on copies that nothing has read (rule 25).',
    patch('core/integrity/repair-source', 'this.#verifier.hasVerified(verification)', 'true'),
  ),
  directed(
    'emptied-beside-an-old-copy',
    emptying('cut off from the leader'),
    'A replica relies on a copy that is behind (rule 25).',
    patch('core/integrity/repair-source', 'if (!isCurrent)', 'if (false)'),
  ),
  directed(
    'emptied-without-a-mark',
    emptying('after a power failure'),
    'A restart takes the deleted keys for absent (rule 25).',
    patch('adapters/snapshot/group-snapshots', 'emptiedMark(appliedState)', 'appliedState'),
  ),
  directed(
    'emptied-replica-leads',
    emptying('never leads'),
    'An emptied replica campaigns as a last resort (rule 25).',
    raft('core/election', 'if (candidacy?.refusesElections) return true;', ''),
  ),
];
