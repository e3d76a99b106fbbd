// Removals of the parts of rule 21. See directed-mutants.ts.
import { type DirectedMutant, directed, lsm, patch, testsOf } from './mutant.js';

const views = testsOf('wiring/txn-views.integration');

const VIEWS = 'core/views/txn-views';
const BASELINES = 'core/views/baselines';
const DETECTOR = 'core/views/change-detector';
const COORDINATOR = 'core/txn/coordinator';
const SCAN = 'await this.#deps.forwarder.scan(query)';

export const TXN_VIEW_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'no-read-check',
    views('no mixed state'),
    'A get is validated only at the commit.',
    patch(VIEWS, 'return cause ?? verdict;', 'return verdict;'),
    patch(VIEWS, '?.cause ?? verdict;', ', verdict;'),
  ),
  directed(
    'check-first',
    views('overtakes a read'),
    'A page is validated before it is read.',
    patch(VIEWS, SCAN, '{ nextToken: NO_VALUE }'),
    patch(VIEWS, 'return page;', `return ${SCAN};`),
  ),
  directed(
    'suspended-cursor',
    views('its block is not cached'),
    'A validation ends at its first cache miss.',
    patch(DETECTOR, '(cursor.valid || cursor.isSuspended) && walk', 'cursor.valid && walk'),
  ),
  directed(
    'uncached-key',
    views('its block is not cached'),
    'A key whose block is not cached counts as unchanged.',
    patch(DETECTOR, "write === 'not_cached') return write;", "write === 'not_cached') return undefined;"),
  ),
  directed(
    'by-version',
    views('with an older version'),
    'A write is dated by its version, and not by when it was applied.',
    patch(
      BASELINES,
      '++this.#serial;',
      '++this.#serial; (this.indexes ??= [])[serial] = groups.map((each) => store.position(each)?.index);',
    ),
    patch(
      DETECTOR,
      'seq > baseline.seq',
      'store.storage.get(group, key())?.index > baselines.indexes[baseline.serial][group - 1]',
    ),
  ),
  directed(
    'deletes-unseen',
    views('came and went'),
    'The validation of a range skips deleted keys.',
    lsm('read/merged/merged-cursor', 'seq > context.showDeletedAfter', 'false'),
  ),
  directed(
    'no-pin',
    views('came and went'),
    'Compaction drops the deletes after a baseline.',
    patch(BASELINES, 'store.storage.changes.retain(), ', ''),
  ),
  directed(
    'no-expiry-pin',
    views('an expiry is a change'),
    'Compaction drops the keys that expire after a baseline.',
    patch(BASELINES, 'store.snapshots.pinExpiry(group)', '() => {}'),
  ),
  directed(
    'no-expiry',
    views('an expiry is a change'),
    'An expiry is no change.',
    patch(DETECTOR, "return 'expired';", ''),
  ),
  directed(
    'applied-time',
    views('a lock postpones'),
    'A baseline has the applied time, although a lock postpones an earlier expiry.',
    patch(BASELINES, '?.resolvedToMs', '?.timeMs'),
  ),
  directed(
    'no-term',
    views('before a restart'),
    'A leader accepts the sequence number of another process.',
    patch(BASELINES, 'id === anchor', 'true'),
  ),
  directed(
    'baseline-outlasts-its-state',
    views('a replaced state'),
    'A baseline is used after a snapshot has replaced the state.',
    patch(BASELINES, 'isReplaced || ', ''),
  ),
  directed(
    'backdated-beyond-the-baseline',
    views('with an older version'),
    'A resolve is no change for a baseline from before its commit.',
    patch(BASELINES, 'if (serial === this.#serial) continue;', ''),
    patch(BASELINES, ' && serial > write.serial', ''),
  ),
  directed(
    'backdated-for-good',
    views('the pending resolve'),
    'The writes that follow a resolve are backdated with it.',
    patch(BASELINES, ' && seq <= write.seq', ''),
  ),
  directed(
    'backdated-after-a-replaced-state',
    views('a Raft snapshot has skipped'),
    'A part that a snapshot has removed counts as resolved by the next step of any transaction.',
    patch(BASELINES, 'this.#committed.delete(group);', ''),
  ),
  directed(
    'part-read-by-an-older-view',
    views('reads an unresolved part'),
    'A get returns the write of a part that has committed after its view was opened.',
    patch('core/views/current-values', 'baseline.serial', 'Infinity'),
  ),
  directed(
    'part-read-without-a-lease',
    views('does not read its unresolved part'),
    'A deposed leader returns the write of a committed part.',
    patch('core/views/current-values', 'this.#store.reads.leases()(group) && ', ''),
  ),
  directed(
    'no-lease',
    views('does not validate'),
    'A deposed leader validates.',
    patch(DETECTOR, '!hasLease(group) || ', ''),
  ),
  directed(
    'validate-early',
    views('exactly one commits'),
    'Ranges are validated before the keys are locked.',
    patch(COORDINATOR, 'await attempt.validate!(id)', 'attempt.early'),
    patch(
      COORDINATOR,
      'votes = await (busyAt',
      'attempt.early = await attempt.validate?.(attempt.id); votes = await (busyAt',
    ),
  ),
  directed(
    'home-unlocked',
    views('the locks of its home'),
    "The home's part is not prepared before the validation.",
    patch(COORDINATOR, '[...split.parts, { group: home, txn: NO_KEYS }]', 'split.parts'),
  ),
  directed(
    'ignore-locks',
    views('exactly one commits'),
    'The validation of a commit ignores prepared writes.',
    patch(DETECTOR, 'this.#rivalsOf(ranges, attempt)', '[]'),
  ),
  directed(
    'returned-keys',
    views('depends on its gaps'),
    'A page is validated by the keys that it returns.',
    patch(
      VIEWS,
      '[coveredRange(query, page.nextToken)]',
      'page.entries.map(({ key }) => ({ start: key, end: successor(key) }))',
    ),
  ),
  directed(
    'unlogged',
    views('a conflict is final'),
    'A conflict is not logged, so a duplicate of the request can commit.',
    patch(
      COORDINATOR,
      'attempt.layout.writes.length === 0',
      'attempt.layout.writes.length === 0 || votes.at(-1).index === 0',
    ),
  ),
];
