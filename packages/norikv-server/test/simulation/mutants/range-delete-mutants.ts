// The parts of the rule on range deletes, each with the test that fails without it.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const deletes = testsOf('wiring/range-deletes.integration');
const FILE = 'core/range-delete/range-deletes';

export const RANGE_DELETE_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'range-delete-checks-nothing',
    deletes('loses only the keys of one instant'),
    'A range delete removes a key that was written after its snapshot.',
    patch(FILE, "checks: keys.map(({ key, version }) => ({ kind: 'version', key, version }))", 'checks: []'),
  ),
  directed(
    'range-delete-reads-current-data',
    deletes('loses only the keys of one instant'),
    'The later pages of a range delete have keys that were written after the first.',
    patch(FILE, '{ openSnapshot: true } : unread', '{ openSnapshot: true } : { token: unread.token }'),
  ),
  directed(
    'range-delete-takes-each-page',
    deletes('go in one transaction'),
    'A range that fits in a transaction is deleted page by page.',
    patch(FILE, 'unread === undefined && keys.length > 0', 'keys.length > 0'),
  ),
  directed(
    'range-delete-hides-a-part',
    deletes('failed in only some groups'),
    'A step reports that nothing was deleted, although other groups have deleted their keys.',
    patch(FILE, 'errors.length === partCount && codes.size === 1', 'codes.size === 1'),
  ),
  directed(
    'range-delete-trusts-its-step',
    deletes('cannot delete outside its range'),
    'A forged step deletes keys outside the range that access control has checked.',
    patch('core/range-delete/step', ' || !isInRange(key, range)', ''),
  ),
  directed(
    'range-record-is-no-change',
    deletes('rejects a commit'),
    'A running undo restores a key of a range that has just been deleted.',
    patch('core/transact/change-detector', "isDeleted ? 'written' : ", ''),
  ),
];
