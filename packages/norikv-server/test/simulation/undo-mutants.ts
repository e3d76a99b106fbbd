// Removals of the parts of rule 26. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const undo = testsOf('backup/undo/undo.integration');
const model = undo('equals the model');
const PLAN = 'backup/undo/plan';
const APPLY = 'backup/undo/apply';

export const UNDO_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'undo-overwrites-later-writes',
    model,
    'The plan restores a key that another client has written since.',
    patch(PLAN, "if (later !== 'nothing') return", 'if (false) return'),
  ),
  directed(
    'undo-splits-transactions',
    model,
    'The plan undoes the part of a transaction that lies in the selection.',
    patch(PLAN, "if (origin.isPartial) this.sets.mark(origin.txn, 'outside');", ''),
  ),
  directed(
    'undo-ignores-its-watch',
    undo('is not written at all'),
    'Only conditions protect a key after the plan.',
    patch(APPLY, 'this.#changed.set(change.key, true);', 'continue;'),
  ),
  directed(
    'undo-overtakes-a-delete',
    undo('ends up deleted'),
    'A key stays restored although it was written and deleted just before.',
    patch(APPLY, 'written.overtaken = change;', 'continue;'),
  ),
  directed(
    'undo-revives-locks',
    undo('locks are neither revived'),
    'A lock counts as an ordinary key.',
    patch(PLAN, '!this.#choices.includesLocks &&', 'false &&'),
  ),
  directed(
    'undo-guesses-silently',
    testsOf('backup/history/history.integration')('a change in a gap is a guess'),
    'The plan does not report what it assumes about a gap.',
    patch(PLAN, 'this.guessedKeys++;', ';'),
  ),
];
