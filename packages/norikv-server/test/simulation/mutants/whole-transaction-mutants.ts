// Mutants of the merge that delivers transactions whole (docs/rules.md, 32), with the tests that must find them.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const watches = testsOf('wiring/whole-transactions.integration');
const catchUps = testsOf('wiring/watch-catch-up.integration');
const merges = testsOf('core/watch/part-merge');
const formats = testsOf('domain/txn/formats');

const MERGE = 'core/watch/part-merge';
const SURVEY = 'core/watch/decision-survey';
const STREAM = 'core/watch/change-stream';

export const WHOLE_TRANSACTION_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'decision-ignores-prepare',
    watches('in the order of each key'),
    'A part overtakes an earlier change of its key.',
    patch(MERGE, 'if (this.#hasPassed(awaited)) continue;', 'if (isCopy || this.#hasPassed(awaited)) continue;'),
  ),
  directed(
    'decision-precedes-prepare',
    merges('the prepare itself'),
    'A part overtakes an expiry in the entry of its prepare.',
    patch(MERGE, 'index: prepareIndex }', 'index: prepareIndex - 1 }'),
  ),
  directed(
    'resolve-ignores-decision',
    watches('in the order of each key'),
    'A later change of its key overtakes a part.',
    patch(MERGE, 'if (this.#hasPassed(awaited)) continue;', 'if (!isCopy || this.#hasPassed(awaited)) continue;'),
  ),
  directed(
    'merge-ignores-start-of-part',
    watches('after a cursor without starts'),
    'A part that arrived before the cursor is repeated at its decision.',
    patch(MERGE, '(isPreparedLater && isDecidedLater)', 'isDecidedLater'),
  ),
  directed(
    'merge-ignores-start-of-home',
    watches('after a cursor without starts'),
    'A part whose decision is before the cursor is lost.',
    patch(MERGE, '(isPreparedLater && isDecidedLater)', 'isPreparedLater'),
  ),
  directed(
    'cursor-forgets-starts',
    watches('between a decision and its resolve'),
    'A resumed watch repeats a part at its resolve.',
    patch(STREAM, 'if (starts !== undefined) this.#merge', 'if (false) this.#merge'),
  ),
  directed(
    'rejected-decision-is-delivered',
    watches('that the home rejects'),
    'The copies of a transaction that wrote nothing count as changes.',
    patch('domain/watch/changes-of', ' && !record?.uncommitted?.includes(at)', ''),
  ),
  directed(
    'inquiry-omits-decision',
    watches('that an inquiry resolves'),
    'A resolve that does not name its decision repeats the part.',
    patch('core/txn/participant', 'decisionIndexes[at]', 'undefined'),
  ),
  directed(
    'waiting-stream-parks',
    watches('in the order of each key'),
    'A stream that is woken skips the entries behind one that waits.',
    patch(STREAM, 'if (this.#merge?.isWaiting) this', 'if (false) this'),
  ),
  directed(
    'waiting-stream-is-stale',
    watches('in the order of each key'),
    'A stream is not synced whenever an entry waits.',
    patch(STREAM, 'return isMerged ?', 'return false ?'),
  ),
  directed(
    'waiting-group-hides-prepare',
    watches('from each of its cursors'),
    'A group stops before a prepare without changes, for which the decision waits.',
    patch('core/watch/change-collector', 'return previous.index > after.index ? previous : after;', 'return after;'),
  ),
  directed(
    'merge-holds-full-responses',
    watches('only the shares'),
    'A merge that waits keeps reading the other groups.',
    patch('core/watch/read-ahead', 'this.#responses.length === 1 && hasBacklog(this.first!)', 'hasBacklog(this.last!)'),
  ),
  directed(
    'survey-omits-decisions',
    catchUps('reads only its own transactions'),
    'A narrow watch skips the decisions of its transactions.',
    patch(SURVEY, 'part === undefined || part.isCopy ||', 'true ||'),
  ),
  directed(
    'survey-ignores-unresolved-parts',
    catchUps('whose parts are unresolved'),
    'A narrow watch skips a decision that no resolve names yet.',
    patch(SURVEY, ' || !(barriers.has(group) || isSettled)', ''),
  ),
  directed(
    'watch-activates-no-copies',
    watches('activates the copies'),
    'A leader that has not learned the level may still log a decision without copies.',
    patch('core/watch/change-reader', 'deadlineMs, ranges, parts)', 'deadlineMs, ranges)'),
  ),
  directed(
    'late-decision-lacks-copies',
    formats('without copies is void'),
    'A decision without copies follows the activation.',
    patch('core/state-machine/group-state-machine', '=== undefined && this.logsCopies', '=== undefined && false'),
  ),
  directed(
    'partial-accepts-starts',
    watches('would repeat parts'),
    'A watch without the merge continues from a cursor with starts.',
    patch('core/watch/watch-plan', 'starts !== undefined && !plan.parts', 'false'),
  ),
  directed(
    'merge-omits-homes',
    watches('its home has no watched key'),
    'A watch follows only the groups of its keys, and so cannot merge.',
    patch('core/watch/watch-plan', 'groups.length > 1 && query', 'groups.length === this.#allGroups.length && query'),
  ),
];
